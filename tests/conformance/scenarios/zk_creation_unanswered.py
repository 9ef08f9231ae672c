"""In ZooKeeper mode, the controller creates a partition's state, and the response is lost (ZK-LOST-NEW-PARTITION).

In 3.9 the retry gets NODEEXISTS, and the controller informs no broker. ZooKeeper has a leader that no broker knows,
until the next controller failover. The clean model recognises its own write and continues.
"""

from testbeds.zk import ZkTestbed


def run(bed: ZkTestbed) -> None:
    bed.create_topic("former", 1, 2)
    controller = bed.await_controller()
    loss = bed.lose_answer(controller, "/brokers/topics/newborn/partitions/0/state")
    request = bed.request_topic(controller, "newborn", (2, 1))
    bed.until("ZooKeeper's answer to the controller is lost", loss)
    request.drop()
    bed.note(f"the controller's next event: {bed.create_at_controller('later', 1, 2)}")
    bed.until(
        "every broker knows of it", lambda: all(bed.view(broker, "later-0").leader == 1 for broker in bed.brokers)
    )
    bed.note(f"ZooKeeper's leader is {bed.recorded('newborn-0').leader}")
    bed.note(f"the brokers know of {[bed.view(broker, 'newborn-0').leader for broker in bed.brokers]}")

    bed.delete_controller()
    bed.until(
        "every broker knows the leader",
        lambda: all(bed.view(broker, "newborn-0").leader == 2 for broker in bed.brokers),
    )
    bed.note(f"it is in epoch {bed.view(2, 'newborn-0').leader_epoch}")
    bed.note(f"it writes: {bed.answered(bed.produce(2, 'newborn', 'a'))}")
