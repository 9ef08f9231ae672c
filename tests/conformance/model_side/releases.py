"""Patches that make the model behave like a release of Kafka, where it is safer or follows another release."""

from fencepost.model.bugs.catalogue import all_bugs, all_entries, behaviour_patches
from model_side.release_39 import PATCHES, VERSION

#: These remove the fixes that the model has and no release has.
AS_KAFKA: tuple[type, ...] = (
    *all_entries()["KEPT-FOLLOWER-STATE"].patches,
    *all_bugs()["LATE-REGISTRATION"].patches,
    *all_bugs()["GONE-BEFORE-JOINING"].patches,
    *all_bugs()["SLEPT-THROUGH-CREATION"].patches,
    *all_bugs()["REASSIGNMENT-CHANGED"].patches,
    *all_bugs()["COMBINED-LOCKOUT"].patches,
)


def patches_of(version: str) -> tuple[type, ...]:
    """Return the patches that make the model behave like that version."""
    return (*AS_KAFKA, *(PATCHES if version == VERSION else behaviour_patches(version)))
