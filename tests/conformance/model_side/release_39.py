"""Patches for the differences between Kafka 3.9 and 4.0, which the model follows."""

from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.migration.controller import FencedMayBeReplaced

#: The release that is compared.
VERSION = "3.9.1"
#: KAFKA-18106 is fixed in 4.0.
PATCHES: tuple[type, ...] = (FencedMayBeReplaced, *all_bugs()["KAFKA-18106"].patches)
