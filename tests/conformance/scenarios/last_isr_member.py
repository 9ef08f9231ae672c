"""A follower dies. The leader continues alone in the ISR, and dies too.

The follower returns first, but may not lead, because it lacks records. When the last ISR member returns, it leads again
and nothing is lost.
"""

from testbeds.kraft import SESSION_S, KRaftTestbed


def run(bed: KRaftTestbed) -> None:
    bed.create_topic("last", 1, 2)
    bed.note(f"the leader writes: {bed.answered(bed.produce(1, 'last', 'a'))}")

    bed.kill(2)
    bed.timed("the leader is alone", lambda: bed.view(1, "last-0").isr == (1,), SESSION_S)
    bed.note(f"it writes on: {bed.answered(bed.produce(1, 'last', 'b'))}")

    bed.kill(1)
    bed.timed(
        "there is no leader, and the ISR is the last member",
        lambda: bed.recorded("last-0")[::2] == (-1, (1,)),
        SESSION_S,
    )
    bed.start(2)
    bed.until("the first one is back and knows", lambda: bed.view(2, "last-0")[::2] == (-1, (1,)))
    bed.until("it is unfenced", lambda: bed.metadata(2).brokers == (2,))
    bed.note(f"it does not write: {bed.answered(bed.produce(2, 'last', 'c'))}")

    bed.start(1)
    bed.until("the last member leads again", lambda: bed.view(2, "last-0").leader == 1)
    bed.until("both are in the ISR", lambda: bed.view(2, "last-0").isr == (1, 2))
    bed.await_brokers()
    bed.note(f"it writes: {bed.answered(bed.produce(1, 'last', 'd'))}")
    bed.until("the log holds what was written", lambda: bed.values(1, "last") == ("a", "b", "d"))
    bed.note_log()
