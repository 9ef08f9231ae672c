"""The settings of one consumer: those of the run, unless the operation that creates it has its own."""

from typing import Any, NamedTuple

from fencepost.model.configuration.modelled import CLIENT_ASSIGNORS, ClientConfig, assignor_names
from fencepost.model.protocol.consumer_group import CLASSIC, CONSUMER

#: The fields of an operation that replace group.protocol; partition.assignment.strategy or group.remote.assignor; and
#: enable.auto.commit.
SETTING_FIELDS = ("protocol", "assignor", "auto_commit")
RANGE, ROUND_ROBIN, STICKY, COOPERATIVE_STICKY = CLIENT_ASSIGNORS


class MemberSettings(NamedTuple):
    """assignors: the classic member's own, best first; or at most one of the coordinator's.

    has_listener: it revokes its partitions before it gives them up, and records that. A classic consumer without any
    of these settings has no such step: it keeps its assignment until it gets the next.
    """

    protocol: str = CLASSIC
    assignors: tuple[str, ...] = (ROUND_ROBIN,)
    auto_commit: bool = False
    has_listener: bool = False

    @property
    def is_cooperative(self) -> bool:
        """Whether a classic member keeps its partitions during a rebalance. All its assignors must allow it."""
        return self.assignors == (COOPERATIVE_STICKY,)


def member_settings(config: ClientConfig, data: dict[str, Any]) -> MemberSettings:
    """Return the settings for the operation `data`. The worker of a pipeline commits only in its transactions."""
    if not config.configures_groups and data.keys().isdisjoint(SETTING_FIELDS):
        return MemberSettings()
    protocol = data.get("protocol", config.group_protocol.lower())
    if protocol == CONSUMER:
        assignors = assignor_names(data.get("assignor", config.group_remote_assignor))
    else:
        assignors = assignor_names(data.get("assignor", config.partition_assignment_strategy))
    auto_commit = data.get("auto_commit", config.enable_auto_commit) and not data.get("transform")
    default = () if protocol == CONSUMER else (RANGE, COOPERATIVE_STICKY)
    return MemberSettings(protocol, assignors or default, bool(auto_commit), True)
