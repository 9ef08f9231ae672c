"""Of three combined nodes, the active controller is killed. It also leads a partition.

The quorum first elects another controller, which gives every broker a full new session. When the dead broker's session
expires, it is fenced and the next replica leads. The node returns as a new incarnation and rejoins the ISR.
"""

from testbeds.kraft import FETCH_TIMEOUT_S, SESSION_S, KRaftTestbed


def run(bed: KRaftTestbed) -> None:
    dead = bed.leader_of_quorum()
    second, third = (node for node in bed.brokers if node != dead)
    bed.set_labels({dead: "A", second: "B", third: "C"})
    before = bed.quorum(dead)
    assert before is not None
    bed.create_topic("combined", dead, second, third)
    bed.note(f"the leader writes: {bed.answered(bed.produce(dead, 'combined', 'a'))}")

    bed.kill(dead)
    bed.timed("another controller is active", lambda: bed.active_controller() is not None, FETCH_TIMEOUT_S)
    after = bed.quorum(bed.leader_of_quorum())
    assert after is not None
    bed.note(f"its epoch is higher: {after.epoch > before.epoch}")
    bed.timed(
        "the next replica leads", lambda: bed.recorded("combined-0").leader == second, FETCH_TIMEOUT_S + SESSION_S
    )
    bed.until(
        "all that run know",
        lambda: bed.view(second, "combined-0") == bed.view(third, "combined-0") == bed.recorded("combined-0"),
    )
    bed.note(f"it writes: {bed.answered(bed.produce(second, 'combined', 'b'))}")

    bed.start(dead)
    bed.until("the dead one is back in the ISR", lambda: bed.recorded("combined-0").isr == bed.brokers)
    bed.await_brokers()
    bed.until("it follows in the quorum", lambda: bed.quorum(dead) == after)
    bed.until("the log holds everything", lambda: bed.values(second, "combined") == ("a", "b"))
    bed.note_log(controllers=True)
