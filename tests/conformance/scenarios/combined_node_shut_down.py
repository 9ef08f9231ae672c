"""Of three combined nodes, the active controller shuts down gracefully. It also leads a partition.

It first moves the partition's leadership, then resigns. Another controller is elected before any timeout. The node
returns as a new incarnation and rejoins the ISR.
"""

from testbeds.kraft import FETCH_TIMEOUT_S, KRaftTestbed


def run(bed: KRaftTestbed) -> None:
    leaving = bed.leader_of_quorum()
    second, third = (node for node in bed.brokers if node != leaving)
    bed.set_labels({leaving: "A", second: "B", third: "C"})
    bed.create_topic("left", leaving, second, third)
    bed.note(f"the leader writes: {bed.answered(bed.produce(leaving, 'left', 'a'))}")

    bed.shut_down(leaving)
    bed.until("another controller is active", lambda: bed.active_controller() is not None)
    bed.note(f"no timeout has fired: {bed.since_act_s() < FETCH_TIMEOUT_S * 3 / 4}")
    bed.until("the next replica leads", lambda: bed.view(second, "left-0").leader == second)
    bed.note(f"it writes: {bed.answered(bed.produce(second, 'left', 'b'))}")

    bed.start(leaving)
    bed.until("the node is back in the ISR", lambda: bed.recorded("left-0").isr == bed.brokers)
    bed.await_brokers()
    bed.until("the log holds everything", lambda: bed.values(second, "left") == ("a", "b"))
