"""The changes of leaders that polls of a real cluster have shown, and the losses that a setting permits in them.

No setting lets a running leader lose a record. Polls miss brief states, so a setting can be the cause and not be named.

When a real cluster loses a record, the message should name the weak setting that allowed it, such as `acks=1`. The only
evidence is the brokers' metadata, which is polled: in a `LeaderSeen`, the broker `told_by` reports that `node` leads. A
setting is named if a failover of the matching kind overlaps the time between the write and the proof of its loss.
"""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER, weak_settings
from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

#: How long a former leader that stays in the ISR may go on acknowledging writes.
_HANDOVER_US = 2_000_000


class _Failover(NamedTuple):
    """A partition got another leader, or its leader was restarted.

    before: each broker's last report of the former leader.
    after: the first report of the new one.
    has_stopped: the former leader's process had ended.
    """

    before: list[ev.LeaderSeen]
    after: ev.LeaderSeen
    has_stopped: bool

    @property
    def exposed_settings(self) -> dict[str, bool]:
        """For each setting, whether this failover is of the kind in which it loses records."""
        return {
            "acks=1": True,
            "unclean.leader.election.enable=true": any(self.after.node not in seen.isr for seen in self.before),
            "min.insync.replicas=1": self.has_stopped and any(len(seen.isr) == 1 for seen in self.before),
        }


def setting_behind_loss(
    header: Header, timeline: Timeline, partition: str, *, acks: int, sent_us: int, shown_by: int = NEVER
) -> str | None:
    """Return the setting, as `name=value`, that let a failover of this partition lose a record; or None.

    acks, sent_us: of the record's write.
    shown_by: the index of an event by which the record was lost.
    """
    if acks == 0:
        return "acks=0"
    for failover in _failovers(timeline, partition):
        # A failover is over shortly after the first poll that shows all replicas in sync again.
        later = timeline.later(failover.after.index - 1, ev.LeaderSeen, key=partition)
        in_sync = (
            change for change in later if change.leader_epoch >= failover.after.leader_epoch and _is_in_sync(change)
        )
        over_us = next((change.time_us + _HANDOVER_US for change in in_sync), NEVER)
        if sent_us < over_us and min(seen.index for seen in failover.before) < shown_by:
            for setting in weak_settings(header, acks, _own_settings(timeline, partition, failover.after)):
                if failover.exposed_settings[setting]:
                    return setting
    return None


def _own_settings(timeline: Timeline, partition: str, until: ev.LeaderSeen) -> dict[str, str]:
    """Return the settings that acknowledged requests have given the partition's topic before that event."""
    settings: dict[str, str] = {}
    for change in timeline.all(ev.CreateTopic, ev.AlterConfig, key=topic_of(partition)):
        if change.type != OK or change.index > until.index:
            continue
        if isinstance(change, ev.CreateTopic):
            settings = {name: str(value) for name, value in (change.configs or {}).items()}
        elif isinstance(change, ev.AlterConfig) and change.value_ is None:
            settings.pop(change.name, None)
        elif isinstance(change, ev.AlterConfig):
            settings[change.name] = str(change.value_)
    return settings


def _is_in_sync(seen: ev.LeaderSeen) -> bool:
    return {*seen.replicas} <= {*seen.isr}


def _failovers(timeline: Timeline, partition: str) -> Iterator[_Failover]:
    """Yield the failovers. `first` is the first report of the current leader epoch; older epochs are ignored."""
    reports: dict[int, ev.LeaderSeen] = {}
    first: ev.LeaderSeen | None = None
    for seen in timeline.all(ev.LeaderSeen, key=partition):
        if first is None or seen.topic_id != first.topic_id:
            first, reports = seen, {}
        elif seen.leader_epoch < first.leader_epoch:
            continue
        elif (seen.leader_epoch, seen.node) != (first.leader_epoch, first.node):
            stop = timeline.following(first, ev.NodeStopped)
            has_stopped = stop is not None and stop.index < seen.index
            if has_stopped or seen.node != first.node:
                yield _Failover(list(reports.values()), seen, has_stopped)
            first, reports = seen, {}
        reports[seen.told_by] = seen
