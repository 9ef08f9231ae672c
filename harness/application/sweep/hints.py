"""The risky settings that a run without faults already shows. A sweep names them at once, and tests them first."""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.harness.application.sweep.cases import SweepCase
from fencepost.harness.application.sweep.reach import work_in
from fencepost.harness.application.sweep.target import SweptService
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import AppProduce


class Hint(NamedTuple):
    """A setting of a service, and the text of `--case` for the case that shows its harm."""

    service: str
    words: str
    pattern: str

    def fits(self, case: SweepCase) -> bool:
        """Return whether the case tests it."""
        return case.row.service == self.service and case.matches(self.pattern)


def hints_of(target: SweptService) -> Iterator[Hint]:
    """Yield the hints about a service, the most harmful first. What the user allows gives none."""
    own = target.deployment.numbers_of(target.name)
    writes = [event for event in work_in(target.watched) if isinstance(event, AppProduce) and event.instance in own]

    def lacks(allowance: str, write: AppProduce) -> bool:
        return {allowance, f"{allowance}:{topic_of(write.key)}"}.isdisjoint(target.deployment.expected.allow)

    who = target.name or "the application"
    if weak := next((write for write in writes if write.acks in (0, 1) and lacks("losses", write)), None):
        words = f"{who} writes to {topic_of(weak.key)} with acks={weak.acks}, so a leader's crash can lose records"
        yield Hint(target.name, words, "scenario*/unreplicated-tail")
    plain = (write for write in writes if write.acks and write.producer is None and lacks("duplicates", write))
    if topic := next((topic_of(write.key) for write in plain), None):
        words = f"{who} writes to {topic} without idempotence, so a retry can write a record twice"
        yield Hint(target.name, words, f"Produce:{topic}/lost")
