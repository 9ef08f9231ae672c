"""In ZooKeeper mode, the controller is paused until its session expires. It also leads a partition.

The other broker claims the next controller epoch. It first removes the dead replica from the ISR, which leaves no
leader, and then elects one. So the leader epoch rises twice. After resuming, the old controller registers again and
follows. A write that it got during the pause is refused.
"""

from testbeds.zk import SESSION_S, ZkTestbed


def run(bed: ZkTestbed) -> None:
    bed.await_brokers()
    old = bed.await_controller()
    (other,) = bed.others(old)
    bed.set_labels({old: "A", other: "B"})
    bed.create_topic("paused", old, other)
    bed.note(f"the leader writes: {bed.answered(bed.produce(old, 'paused', 'a'))}")

    bed.pause(old)
    bed.timed("the other one controls", lambda: bed.controller() == other, SESSION_S)
    bed.until("it leads alone", lambda: bed.view(other, "paused-0")[::2] == (other, (other,)))
    bed.note(f"it writes: {bed.answered(bed.produce(other, 'paused', 'b'))}")

    late = bed.produce(old, "paused", "lost")
    bed.resume(old)
    bed.note(f"the paused one answers: {bed.answered(late)}")
    bed.until("it is back in the ISR", lambda: bed.recorded("paused-0").isr == bed.brokers)
    bed.await_brokers()
    bed.until("both brokers agree", lambda: bed.view(old, "paused-0") == bed.view(other, "paused-0"))
    bed.until("the log holds what was acknowledged", lambda: bed.values(other, "paused") == ("a", "b"))
    bed.note_log()
