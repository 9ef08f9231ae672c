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
        changes = history.earlier(poll.index, ev.ConsumerRebalanced, ev.ConsumerState, key=poll.group)
        own = [one for one in changes if isinstance(one, ev.ConsumerEvent) and one.consumer == poll.consumer]
        if next((one.protocol for one in own if isinstance(one, ev.ConsumerState)), None) != "consumer":
            continue
        for loss in own:
            if isinstance(loss, ev.ConsumerRebalanced) and loss.how == "lost" and loss.index > began[poll.process]:
                for key in loss.partitions:
                    yield Act(poll.time_us, "KAFKA-20321", key, poll.time_us, events=only(poll))
