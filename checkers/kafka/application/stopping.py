"""Decides progress at the moment at which Fencepost began to stop the application.

*ConsumerProgress*, *ProducerProgress.* Example: a service stores a batch when it is full, or at SIGTERM. In production
nobody sends that signal, so what the service does after it ends no stall. The same holds for an output that is still
missing after the time limit, and comes with the stop. A run that was ended for a stall is never VALID.
"""

import copy
from dataclasses import replace

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.rules import CONSUMER_PROGRESS, PRODUCER_PROGRESS
from fencepost.checkers.kafka.guarantees.damage import Damage, Party
from fencepost.checkers.kafka.guarantees.traffic import Partition

ONLY_AT_THE_STOP = Party.APPLICATION.blamed(
    "it finished that work only when it was stopped at the end of the run",
    "If it collects a batch, also flush that after a time limit",
)


def stalls_before_stop(progress: ApplicationProgress) -> list[tuple[Rule, Damage]]:
    """Return the stalls that existed when the application got SIGTERM, and that its shutdown has ended."""
    reader = progress.reader
    if progress.stalls or not reader.app_header.was_stopped:
        return []
    earlier = copy.copy(reader)
    earlier.partitions = {key: _until(partition, progress.now_us) for key, partition in reader.partitions.items()}
    # One that commits only when it closes may have done its work, which then only its output can show.
    committing = {commit.key for commit in reader.commit_attempts if commit.time_us <= progress.now_us}
    earlier.groups = {
        name: replace(group, has_tried_to_commit=name in committing) for name, group in reader.groups.items()
    }
    return [
        (rule, damage._replace(blame=ONLY_AT_THE_STOP))
        for rule, damage in ApplicationProgress(earlier, progress.now_us).stalls
        if rule in (CONSUMER_PROGRESS, PRODUCER_PROGRESS)
    ]


def _until(partition: Partition, time_us: int) -> Partition:
    commits = {
        group: [commit for commit in group_commits if commit.event.time_us <= time_us]
        for group, group_commits in partition.commits.items()
    }
    return replace(
        partition,
        sends=[send for send in partition.sends if send.sent.time_us <= time_us],
        reads=[read for read in partition.reads if read.answer.time_us <= time_us],
        commits={group: group_commits for group, group_commits in commits.items() if group_commits},
    )
