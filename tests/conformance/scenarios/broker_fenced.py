"""A partition leader is paused until it is fenced, and the other replica leads alone.

A client writes to the paused broker. After resuming, it cannot replicate the record, and the write fails. Its next
heartbeat unfences the same incarnation. It returns to the ISR, but not to the leadership.
"""

from testbeds.kraft import SESSION_S, KRaftTestbed


def run(bed: KRaftTestbed) -> None:
    bed.create_topic("fenced", 1, 2)
    bed.note(f"the leader writes: {bed.answered(bed.produce(1, 'fenced', 'a'))}")

    bed.pause(1)
    bed.timed("the other replica leads alone", lambda: bed.view(2, "fenced-0")[::2] == (2, (2,)), SESSION_S)
    bed.note(f"the other one writes: {bed.answered(bed.produce(2, 'fenced', 'b'))}")
    bed.note(f"it reports brokers {bed.metadata(2).brokers}")

    late = bed.produce(1, "fenced", "lost")
    bed.resume(1)
    bed.note(f"the paused one answers: {bed.answered(late)}")
    bed.until("it is back in the ISR", lambda: bed.view(2, "fenced-0").isr == (1, 2))
    bed.await_brokers()
    bed.until("both brokers agree", lambda: bed.view(1, "fenced-0") == bed.view(2, "fenced-0"))
    bed.until("the log holds what was acknowledged", lambda: bed.values(2, "fenced") == ("a", "b"))
    bed.note_log()
