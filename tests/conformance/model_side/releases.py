"""Patches that make the model behave like a release of Kafka, where it is safer or follows another release."""

from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import FollowerState
from fencepost.model.bugs.catalogue import all_bugs
from model_side.release_39 import PATCHES, VERSION


class RemembersFollowers(Partition):
    """The behaviour of all releases. The model forgets its followers' offsets, which is safer."""

    def follower_at_epoch_start(self, replica: int, caught_up_us: int, was_leader: bool) -> FollowerState:
        """A replica that already led keeps its followers' state (Replica.resetReplicaState)."""
        state, known = super().follower_at_epoch_start(replica, caught_up_us, was_leader), self.followers.get(replica)
        if was_leader and known is not None:
            state.end_offset, state.broker_epoch = known.end_offset, known.broker_epoch
            state.last_fetch_us, state.last_fetch_leader_end_offset = caught_up_us, self.log.end_offset
        return state


#: These remove the fixes that the model has and no release has.
AS_KAFKA: tuple[type, ...] = (
    RemembersFollowers,
    *all_bugs()["LATE-REGISTRATION"].patches,
    *all_bugs()["GONE-BEFORE-JOINING"].patches,
    *all_bugs()["SLEPT-THROUGH-CREATION"].patches,
    *all_bugs()["REASSIGNMENT-CHANGED"].patches,
    *all_bugs()["COMBINED-LOCKOUT"].patches,
)


def patches_of(version: str) -> tuple[type, ...]:
    """Return the patches that make the model behave like that version."""
    return (*AS_KAFKA, *PATCHES) if version == VERSION else AS_KAFKA
