"""Checks the progress of the consumers that commit no offsets: their oldest unfinished input must move on.

*ConsumerProgress.* A service without a group must fetch each input partition that it reads in a run without faults.
Without commits, the records of a process that exits with an error are unfinished until the next process outlives
them. A crash loop is a stall as it is in a group. Neither a restart nor a repeated fetch renews the time limit.
"""

from collections.abc import Sequence
from itertools import pairwise

from fencepost.checkers.kafka.application.groups import LOCK_US
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.readers import FailedAttempts
from fencepost.checkers.kafka.application.stall_causes import CRASH_ROUNDS, why_crashing
from fencepost.checkers.kafka.guarantees.damage import Blame, Damage, Party, reference
from fencepost.checkers.kafka.guarantees.traffic import Stored
from fencepost.histories.text import flags

#: A new process has got past the records of the last one if it lives this much longer than that one's attempt took.
_SURVIVAL_US = 7_000_000


def unfetched_stall(record: Stored, partitions: Sequence[str], waited: str) -> Damage:
    """Return the finding that nobody has fetched a record. `waited` says for how long."""
    blame = Party.APPLICATION_OR_LIBRARY.blamed(
        "it reads that partition in a run without faults", "After an error, look for the partitions again, or exit"
    )
    what = f"The application did not fetch offset {record.offset} of {record.send.sent.key} {waited}"
    return _stall(what, blame, record, partitions)


def is_retrying(attempts: FailedAttempts, now_us: int, healed_us: int, limit_us: int) -> bool:
    """Return whether the next process may still fail at the same records."""
    last_us = max(attempts.fetched_us[-1], healed_us)
    if attempts.resumed_us is None:
        return now_us < last_us + limit_us
    resumed_us = max(attempts.resumed_us, healed_us)
    return now_us < resumed_us + min(limit_us, resumed_us - last_us + _SURVIVAL_US)


def crash_loop(reader: ApplicationReader, attempts: FailedAttempts, healed_us: int, limit_us: int) -> Damage | None:
    """Return a finding if an instance has failed at the same records too often, or for too long."""
    app_header, record = reader.app_header, attempts.record
    times_us = [time_us for time_us in attempts.fetched_us if time_us >= healed_us]
    # A process that has lived for the whole time limit had finished those records.
    since_us = max((after for before, after in pairwise(times_us) if after - before >= limit_us), default=0)
    times_us = [time_us for time_us in times_us if time_us >= since_us]
    if not times_us[1:]:
        return None
    # The first of them may have worked for long before it failed.
    is_late = times_us[-1] - times_us[1] >= limit_us
    may_meet_lock = healed_us and times_us[-1] < healed_us + LOCK_US
    is_loop = len(times_us) >= CRASH_ROUNDS and not (may_meet_lock or app_header.recover_within_us)
    if not (is_late or is_loop):
        return None
    what = (
        f"The consumer of {app_header.name_of(attempts.instance)} exited {len(times_us)} times at the same records "
        f"({flags.RECOVER_WITHIN} allows more attempts). They begin at offset {record.offset} of {record.send.sent.key}"
    )
    return _stall(what, why_crashing(reader), record, [str(record.send.sent.key)])


def _stall(what: str, blame: Blame, record: Stored, partitions: Sequence[str]) -> Damage:
    send = record.send
    return Damage(what, blame, send.sent, send.events, records=[reference(send, record.place)], stalled=partitions)
