"""A written history of one group coordinator."""

from written.checked_history import broken_rules
from written.written_history import WrittenHistory

HOME = "__consumer_offsets-0"
PLACE = {"partition": HOME, "record_offset": 0}
MEMBER = {"epoch": 2, "previous_epoch": 1, "state": "STABLE", "protocol": "consumer", "instance": None, "topics": []}


class Coordinator(WrittenHistory):
    """Broker 11 coordinates group g."""

    def __init__(self) -> None:
        super().__init__(
            observations=["group-request", "offset-commit-accepted", "group-generation", "coordinator-loaded"]
        )
        self.observe("coordinator-loaded", 11, {"loaded_to": 0, "log_end_offset": 0}, HOME, coordinator_epoch=0)

    def decide(self, f, generation, **value):
        self.observe(f, 11, value, "g", generation=generation, coordinator_epoch=0)

    def begin(self, generation, member="old"):
        self.decide("group-generation", generation, members={member: "i"}, leader=member, replaced=[])

    def remove(self, member, why, **value):
        self.decide("group-member-removed", 1, member=member, instance="i", why=why, **value)

    def commit(self, generation, member="old", **value):
        offsets = {"offsets": {"orders-0": 1}, "record_offsets": {"orders-0": 0}, "partition": HOME}
        self.decide("offset-commit-accepted", generation, member=member, instance=None, **offsets, **value)

    def snapshot(self, why, epoch, members=()):
        facts = {name: {**MEMBER, "epoch": epoch, "target": [], "assigned": [], "revoking": []} for name in members}
        value = {"why": why, "member": None, "partition": HOME, "state": "Stable", "topics": {}, "held": {}}
        epochs = {"group_epoch": epoch, "assignment_epoch": epoch, "coordinator_epoch": 0}
        self.observe("consumer-group-changed", 11, {**value, "members": facts}, "g", **epochs)

    def broken(self, *checkers):
        return set(broken_rules(self.header, self.recorder.events, *checkers))
