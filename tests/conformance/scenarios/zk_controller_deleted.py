"""An operator deletes /controller while its owner's session is alive.

Both brokers race for it, and one of them claims the next controller epoch. No partition changes, and the new controller
serves requests.
"""

from testbeds.zk import ZkTestbed


def run(bed: ZkTestbed) -> None:
    bed.create_topic("untouched", 1, 2)
    before = bed.controller_epoch()
    bed.delete_controller()
    bed.until("the controller epoch rises", lambda: bed.controller_epoch() > before)
    bed.note(f"the new controller creates a topic: {bed.create_at_controller('more', 2, 1)}")
    bed.until(
        "every broker knows it", lambda: all(bed.view(broker, "more-0")[::2] == (2, (1, 2)) for broker in bed.brokers)
    )
    bed.note(f"the old topic is as it was: {bed.view(1, 'untouched-0')[:2]}")
    bed.note(f"the epoch has risen by {bed.controller_epoch() - before}")
