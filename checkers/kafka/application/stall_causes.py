"""Explains why a consumer group has stalled. Where no specific cause fits, it gives the facts and no advice."""

from fencepost.checkers.kafka.application.groups import GroupLag, crash_rounds
from fencepost.checkers.kafka.application.identities import group_changes, shared_transactional_ids
from fencepost.checkers.kafka.application.logins import blame_of, open_refusals
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.reset_policy import began_at_end
from fencepost.checkers.kafka.guarantees.damage import Blame, Party
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

#: So many exits at one record are a crash loop. A service that counts its attempts gives up after three or five.
CRASH_ROUNDS = 6
_SET_ASIDE = "Skip a record that cannot be processed, or dead-letter it"


def why_stalled(
    reader: ApplicationReader, group_lag: GroupLag, since_us: int, healed_us: int, has_ended: bool
) -> Blame:
    """Return the most specific cause for which a consumer group has stalled.

    since_us, healed_us: when the group last made progress, and when the faults ended.
    has_ended: the application is not running any more.
    """
    for instances, damage in shared_transactional_ids(reader):
        if not set(instances).isdisjoint(group_lag.group.instances):
            return damage.blame
    for change in group_changes(reader):
        if change.new.key == group_lag.group.name and group_lag.has_jumped:
            return change.blame
    set_aside = _advice(reader)
    refusals = open_refusals(reader, group_lag.group.instances)
    if refusals and refusals[-1].time_us > max((step.time_us for step in group_lag.advances), default=0):
        return blame_of(refusals[-1])
    if sum(send.sent.time_us > since_us for send in reader.refused_for_good()) > 1:
        why = "it keeps sending a record that has a final error"
        return Party.APPLICATION.blamed(why, "Give such a record up, or exit with the error")
    if crash_rounds(reader, group_lag, since_us, healed_us) >= CRASH_ROUNDS:
        return why_crashing(reader)
    assigned = [
        event for event in group_lag.group.membership if event.f == "app-assignment" and event.time_us > since_us
    ]
    # A consumer that is expelled joins again over the same connection. A new process has another.
    if len(assigned) > len({assignment.connection for assignment in assigned}) + 1:
        return Party.APPLICATION.blamed(
            f"its consumers rebalanced {count(len(assigned), 'time')}, and committed nothing new",
            "If the records of one poll take longer than max.poll.interval.ms, poll fewer or raise it",
        )
    if len(assigned) > 2 * len(group_lag.group.instances):
        return Party.APPLICATION.blamed(
            f"{len(assigned)} new consumers joined, and none got past that record", set_aside
        )
    if group_lag.is_looping:
        return Party.APPLICATION.blamed("it fetches that record again and again, and does not get past it", set_aside)
    if group_lag.left_us is not None:
        return Party.APPLICATION.blamed(
            f"its last consumer left the group at {seconds(group_lag.left_us)}", "Keep polling and committing, or exit"
        )
    if has_ended and not reader.app_header.was_stopped:
        return Party.APPLICATION.blamed("it ended by itself", "Keep polling after an error or an empty poll")
    if group_lag.has_jumped:
        return began_at_end("its consumer went on behind records that it had not fetched")
    if group_lag.is_delivered:
        return Party.APPLICATION_OR_LIBRARY.blamed("the records were fetched, but not committed")
    assert group_lag.oldest is not None
    partition, record = group_lag.oldest
    if any(record.offset in read.offsets and read.instance in group_lag.group.instances for read in partition.reads):
        why = "it fetched that record, but did not commit it, and stopped fetching"
        return Party.APPLICATION_OR_LIBRARY.blamed(why)
    return Party.APPLICATION_OR_LIBRARY.blamed("the records were there, but were not fetched")


def why_crashing(reader: ApplicationReader) -> Blame:
    """Return the cause of a crash loop."""
    return Party.APPLICATION.blamed("each new process fetched those records again, and exited", _advice(reader))


def _advice(reader: ApplicationReader) -> str:
    # With any other input, that advice could lose good records.
    return _SET_ASIDE if reader.app_header.droppable or reader.refused_for_good() else ""
