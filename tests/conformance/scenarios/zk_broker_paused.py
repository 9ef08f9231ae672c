"""In ZooKeeper mode, a partition leader that is not the controller is paused until its session expires.

The controller elects the other replica, and the leader epoch rises once. After resuming, the broker registers in a new
session, follows, and rejoins the ISR. A write that it got during the pause is refused.
"""

from testbeds.zk import SESSION_S, ZkTestbed


def run(bed: ZkTestbed) -> None:
    bed.await_brokers()
    controller = bed.await_controller()
    (other,) = bed.others(controller)
    bed.set_labels({controller: "A", other: "B"})
    bed.create_topic("expired", other, controller)
    bed.note(f"the leader writes: {bed.answered(bed.produce(other, 'expired', 'a'))}")

    bed.pause(other)
    bed.timed(
        "the controller leads alone", lambda: bed.recorded("expired-0")[::2] == (controller, (controller,)), SESSION_S
    )
    bed.until("it knows", lambda: bed.view(controller, "expired-0").leader == controller)
    bed.note(f"it writes: {bed.answered(bed.produce(controller, 'expired', 'b'))}")
    bed.note(f"it reports {len(bed.metadata(controller).brokers)} brokers")

    late = bed.produce(other, "expired", "lost")
    bed.resume(other)
    bed.note(f"the paused one answers: {bed.answered(late)}")
    bed.until("it is back in the ISR", lambda: bed.recorded("expired-0").isr == bed.brokers)
    bed.await_brokers()
    bed.until("both brokers agree", lambda: bed.view(1, "expired-0") == bed.view(2, "expired-0"))
    bed.until("the log holds what was acknowledged", lambda: bed.values(controller, "expired") == ("a", "b"))
    bed.note_log()
