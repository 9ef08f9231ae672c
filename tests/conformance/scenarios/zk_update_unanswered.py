"""In ZooKeeper mode, the controller writes a larger ISR, and the response is lost (ZK-LOST-ALTER-PARTITION).

In 3.9 the retry finds another version, and the controller refuses the leader's request. ZooKeeper then has the larger
ISR and every broker the smaller one, until the next leader epoch. The clean model recognises its own write and
continues.
"""

from testbeds.zk import ZkTestbed


def run(bed: ZkTestbed) -> None:
    bed.await_brokers()
    controller = bed.await_controller()
    (other,) = bed.others(controller)
    bed.set_labels({controller: "A", other: "B"})
    bed.create_topic("stuck", controller, other)
    bed.pause(other)
    bed.until("A leads alone", lambda: bed.view(controller, "stuck-0").isr == (controller,))

    loss = bed.lose_answer(controller, "/brokers/topics/stuck/partitions/0/state")
    bed.resume(other)
    bed.until("ZooKeeper's answer to A is lost", loss)
    bed.until("ZooKeeper has both in the ISR", lambda: bed.recorded("stuck-0").isr == bed.brokers)
    bed.await_brokers()
    bed.note(f"the controller's next event: {bed.create_at_controller('beside', controller, other)}")
    bed.until(
        "every broker knows of it",
        lambda: all(bed.view(broker, "beside-0").leader == controller for broker in bed.brokers),
    )
    for broker in (controller, other):
        isr = bed.view(broker, "stuck-0").isr
        bed.note(f"{bed.label(broker)} reports an ISR of {', '.join(sorted(map(bed.label, isr)))}")

    bed.pause(other)
    bed.until("A leads alone, in a higher epoch", lambda: bed.view(controller, "stuck-0").leader_epoch == 2)
    bed.resume(other)
    bed.until("both are in the ISR, and A knows", lambda: bed.view(controller, "stuck-0").isr == bed.brokers)
    bed.await_brokers()
    bed.note_log()
