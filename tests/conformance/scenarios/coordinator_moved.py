"""A group's coordinator is paused after a member has joined and committed.

When it is fenced, the other broker loads the group with the same member, generation and offset. A commit to the paused
broker fails after it resumes. The member then rejoins in a higher generation, and a commit of the old generation is
refused. Only acknowledged commits can be read.
"""

from testbeds.groups import Commit, Heartbeat, Join, Sync
from testbeds.kraft import SESSION_S, KRaftTestbed


def run(bed: KRaftTestbed) -> None:
    bed.create_topic("consumed", 1, 2)
    bed.create_topic("__consumer_offsets", 1, 2)
    bed.until("the first broker coordinates", lambda: bed.coordinates(1))
    first = bed.answered(bed.ask_group(1, Join("", ("consumed",))))
    bed.note(f"a consumer joins: {first.error}, in generation {first.generation}")
    bed.note(f"it has its partitions: {bed.group_error(1, Sync(first.member, first.generation))}")
    bed.note(f"it commits: {bed.group_error(1, Commit(first.member, first.generation, 1))}")

    bed.pause(1)
    bed.timed("the other broker coordinates", lambda: bed.coordinates(2), SESSION_S)
    bed.note(f"it has read offset {bed.committed_offset(2, 'consumed')}")
    bed.note(f"it knows the member: {bed.group_error(2, Heartbeat(first.member, first.generation))}")
    bed.note(f"it takes a commit: {bed.group_error(2, Commit(first.member, first.generation, 2))}")
    late = bed.ask_group(1, Commit(first.member, first.generation, 7))
    bed.resume(1)
    bed.note(f"the paused one answers a commit: {bed.answered(late).error}")

    again = bed.answered(bed.ask_group(2, Join(first.member, ("consumed", "more"))))
    bed.note(f"the member joins again: {again.error}, in generation {again.generation}")
    bed.note(f"it has its partitions: {bed.group_error(2, Sync(again.member, again.generation))}")
    bed.note(f"it commits as before: {bed.group_error(2, Commit(first.member, first.generation, 3))}")
    bed.note(f"it commits as now: {bed.group_error(2, Commit(first.member, again.generation, 4))}")
    bed.note(f"committed is offset {bed.committed_offset(2, 'consumed')}")
    bed.until(
        "the first broker is back in the ISR",
        lambda: bed.view(2, "__consumer_offsets-0").isr == (1, 2) and bed.view(2, "consumed-0").isr == (1, 2),
    )
    bed.await_brokers()
    bed.until("it knows who coordinates", lambda: not bed.coordinates(1))
    bed.note(f"it answers a commit: {bed.group_error(1, Commit(first.member, again.generation, 5))}")
    bed.note_log()
