"""One of three nodes that are controller and broker in one is asked to end: the active controller, which leads a
partition besides. First it moves the partition's leadership away, for it is the controller that its own broker asks;
then it resigns, and another one is elected without anybody waiting for a time-out. The node comes back as another
incarnation, follows, and returns to the ISR.
"""

from scenarios.kraft_stage import FETCH_TIMEOUT_S, KRaftStage


def play(stage: KRaftStage) -> None:
    leaving = stage.leader_of_quorum()
    second, third = (node for node in stage.brokers if node != leaving)
    stage.cast({leaving: "A", second: "B", third: "C"})
    stage.create_topic("left", leaving, second, third)
    stage.tell(f"the leader writes: {stage.answered(stage.produce(leaving, 'left', 'a'))}")

    stage.shut_down(leaving)
    stage.until("another controller is active", lambda: stage.active_controller() is not None)
    stage.tell(f"nobody has waited for a time-out: {stage.since_act_s() < FETCH_TIMEOUT_S * 3 / 4}")
    stage.until("the next replica leads", lambda: stage.view(second, "left-0").leader == second)
    stage.tell(f"it writes: {stage.answered(stage.produce(second, 'left', 'b'))}")

    stage.start(leaving)
    stage.until("the node is back in the ISR", lambda: stage.recorded("left-0").isr == stage.brokers)
    stage.await_brokers()
    stage.until("the log holds everything", lambda: stage.values(second, "left") == ("a", "b"))
