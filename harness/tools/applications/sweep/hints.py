"""The risky settings that a run without faults already shows. A sweep names them at once, and tests them first."""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.harness.tools.applications.sweep.cases import SweepCase
from fencepost.harness.tools.applications.sweep.reach import work_in
from fencepost.harness.tools.applications.sweep.target import SweptService
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import AppProduce


class Hint(NamedTuple):
    """A risky setting of a service, such as acks=1, and the `--case` pattern that shows its harm."""

    service: str
    words: str
    pattern: str

    def fits(self, case: SweepCase) -> bool:
        """Return whether a case of the sweep tests this risky setting."""
        return case.row.service == self.service and case.matches(self.pattern)


def hints_of(swept: SweptService) -> Iterator[Hint]:
    """Yield a service's risky settings, the most harmful first. Those whose harm `--allow` accepts are left out."""
    instances = swept.deployment.numbers_of(swept.name)
    writes = [
        event for event in work_in(swept.watched) if isinstance(event, AppProduce) and event.instance in instances
    ]

    def lacks(allowance: str, write: AppProduce) -> bool:
        return {allowance, f"{allowance}:{topic_of(write.key)}"}.isdisjoint(swept.deployment.expected.allow)

    who = swept.name or "the application"
    if weak := next((write for write in writes if write.acks in (0, 1) and lacks("losses", write)), None):
        text = f"{who} writes to {topic_of(weak.key)} with acks={weak.acks}, so a leader's crash can lose records"
        yield Hint(swept.name, text, "scenario*/unreplicated-tail")
    plain = (write for write in writes if write.acks and write.producer is None and lacks("duplicates", write))
    if topic := next((topic_of(write.key) for write in plain), None):
        text = f"{who} writes to {topic} without idempotence, so a retry can write a record twice"
        yield Hint(swept.name, text, f"Produce:{topic}/lost")
