"""The active controller is paused, as by a long garbage collection. The quorum elects another in a higher epoch.

No broker is fenced, and no partition changes. A client asks the paused controller for a topic. After resuming, it may
write the request to its log, but it has no followers. It follows the new leader and truncates its log.
"""

from testbeds.kraft import FETCH_TIMEOUT_S, KRaftTestbed


def run(bed: KRaftTestbed) -> None:
    bed.create_topic("kept", 1, 2)
    old = bed.leader_of_quorum()
    before = bed.quorum(old)
    assert before is not None

    bed.pause(old)
    bed.timed("another controller is active", lambda: bed.active_controller() not in (None, old), FETCH_TIMEOUT_S)
    new = bed.leader_of_quorum()
    after = bed.quorum(new)
    assert after is not None
    bed.note(f"its epoch is higher: {after.epoch > before.epoch}")
    bed.note(f"it creates a topic: {bed.answered(bed.request_topic(new, 'obeyed', (2, 1)))}")

    request = bed.request_topic(old, "disobeyed", (1, 2))
    bed.resume(old)
    bed.note(f"the old one answers: {bed.answered(request)}")
    bed.until("the old one follows the new one", lambda: bed.quorum(old) == bed.quorum(new))
    bed.note(f"the new one is still active: {bed.active_controller() == new and bed.quorum(new) == after}")
    bed.until(
        "every broker knows what the new one has created",
        lambda: all(bed.view(broker, "obeyed-0").isr == (1, 2) for broker in bed.brokers),
    )
    bed.note(f"the other topic does not exist: {bed.view(1, 'disobeyed-0').leader == -1}")
    bed.note_log(controllers=True)
