"""In ZooKeeper mode, requests come from a deposed controller, for an old broker epoch, or from an unknown broker.

Each is refused. A request without a broker epoch, or with a later one, is accepted; it stops a replica that does not
exist.
"""

from testbeds.zk import ZkTestbed

UNKNOWN_BROKER, ANY_INCARNATION = 9, -1


def run(bed: ZkTestbed) -> None:
    bed.create_topic("spoken", 1, 2)
    controller = bed.await_controller()
    (other,) = bed.others(controller)
    epoch, incarnation = bed.controller_epoch(), bed.broker_epoch(other)
    for what, controller_epoch, broker_epoch, delete in (
        ("of an older controller", epoch - 1, incarnation, False),
        ("for an older incarnation", epoch, incarnation - 1, False),
        ("of an older controller for an older incarnation", epoch - 1, incarnation - 1, False),
        ("for a later incarnation", epoch, incarnation + 1, False),
        ("for any incarnation", epoch, ANY_INCARNATION, False),
        ("of an older controller for any incarnation", epoch - 1, ANY_INCARNATION, False),
        ("that deletes", epoch, incarnation, True),
    ):
        answer = bed.stop_replica(other, controller, controller_epoch, broker_epoch, "unheard", delete)
        bed.note(f"a StopReplica {what}: {answer}")
    for what, receiver, broker, broker_epoch in (
        ("to a broker that is not the controller", other, other, incarnation),
        ("of an older incarnation", controller, other, incarnation - 1),
        ("of an unknown broker", controller, UNKNOWN_BROKER, incarnation),
    ):
        bed.note(f"a ControlledShutdown {what}: {bed.controlled_shutdown(receiver, broker, broker_epoch)}")
    bed.note(f"the topic is as it was: {[bed.view(broker, 'spoken-0') for broker in bed.brokers]}")
