"""Patches for the differences between Kafka 3.9 and the model."""

from fencepost.model.bugs.catalogue import all_bugs, behaviour_patches

#: The release that is compared.
VERSION = "3.9.1"
#: KAFKA-18106 is fixed in 4.0.
PATCHES: tuple[type, ...] = (*behaviour_patches(VERSION), *all_bugs()["KAFKA-18106"].patches)
