"""Finds the triggers of the flaws of the Java consumer."""

from collections.abc import Iterator

from fencepost.harness.checked_run.triggers.history import History, finds, only
from fencepost.harness.kafka_code.part import Act
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK


@finds("KAFKA-20321")
def _losses_inside_polls(history: History) -> Iterator[Act]:
    began: dict[int, int] = {}
    for poll in history.all(ev.Poll):
        if poll.type == INVOKE:
            began[poll.process] = poll.index
        if poll.type != OK or poll.group is None or poll.process not in began:
            continue
        for loss in history.later(began[poll.process], ev.ConsumerRebalanced, key=poll.group):
            if loss.index > poll.index:
                break
            if (loss.consumer, loss.how) == (poll.consumer, "lost") and _has_consumer_protocol(history, loss):
                for key in loss.partitions:
                    yield Act(poll.time_us, "KAFKA-20321", key, poll.time_us, events=only(poll))


def _has_consumer_protocol(history: History, event: ev.ConsumerEvent) -> bool:
    requests = history.earlier(event.index, ev.GroupRequest, key=event.key)
    return any(one.api == "consumer-heartbeat" and one.member == event.member for one in requests)
