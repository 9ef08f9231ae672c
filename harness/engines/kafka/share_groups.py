"""The brokers' settings for share groups, and the operations that end a run with such groups.

When everything has been read back, all members close. One new member then *drains* each group: it accepts all that it
gets, until no lock, session or pending initialisation can hold a record back any more.
"""

from collections.abc import Mapping, Sequence

from fencepost.histories.vocabulary import AlterGroupConfig, ShareClose, SharePoll
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.known import definitions

_RETRY = "group.share.initialize.retry.interval.ms"
_SESSION, _LOCK = "share.session.timeout.ms", "share.record.lock.duration.ms"
#: Kafka keeps these times between limits, which the model does not have.
_LEAST = {
    "group.share.min.heartbeat.interval.ms": "1",
    "group.share.min.session.timeout.ms": "1",
    "group.share.min.record.lock.duration.ms": "1000",
}


def share_settings(config: EffectiveConfig, release: str) -> dict[str, str]:
    """Return the model's settings of share groups, as the brokers of this release take them."""
    known = definitions("broker", release)
    own = {
        name: text
        for name, text in config.properties.items()
        if name.startswith(("share.", "group.share.")) and name in known
    }
    # The model repeats an initialisation within a session's time, as Kafka does with its own timeouts.
    return _LEAST | own | {_RETRY: str(min(int(known[_RETRY].default), int(own[f"group.{_SESSION}"])))}


def closings(operations: Sequence[Op]) -> list[Op]:
    """Return the operations that close each share consumer of a workload, in its queue."""
    members = dict.fromkeys((one.client, one.queue, one.group) for one in operations if one.f == SharePoll.F)
    return [Op(ShareClose.F, client=client, group=group) | Op(queue=queue) for client, queue, group in members]


def drains(operations: Sequence[Op], servers: Mapping[str, str], patience_us: int) -> list[Op]:
    """Return a drain of each group, with all topics that its members have read. patience_us: that of one request."""

    def longest_us(group: str, name: str, default_ms: int) -> int:
        changes = (one for one in operations if (one.f, one.key, one.name) == (AlterGroupConfig.F, group, name))
        own = [int(one.value) for one in changes if one.value and one.value.isdecimal()]
        return 1_000 * max([int(servers.get(f"group.{name}", default_ms)), *own])

    polls, found = [one for one in operations if one.f == SharePoll.F], []
    for group, client in {poll.group: poll.client for poll in polls}.items():
        topics = sorted({topic for poll in polls if poll.group == group for topic in poll.topics})
        assigned_us = max(longest_us(group, _SESSION, 45_000), 1_000 * int(servers.get(_RETRY, 30_000)))
        idle_us = assigned_us + longest_us(group, _LOCK, 30_000) + patience_us
        found.append(Op(SharePoll.F, client=client, group=group, topics=topics, max_records=500, idle_us=idle_us))
    return found
