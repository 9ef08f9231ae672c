"""Checks an undeclared topic, table or file like a pipeline's output. Unique values in the input serve as ids."""

from collections.abc import Sequence

from fencepost.checkers.kafka.application.effects import FoundPipeline, Severity
from fencepost.checkers.kafka.application.header import Pipeline
from fencepost.checkers.kafka.application.pipelines.account import Account
from fencepost.checkers.kafka.application.pipelines.sides import Sides, stored_in
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.damage import reference
from fencepost.histories.event import Event
from fencepost.histories.text.plurals import count


class FoundSides(Sides):
    """The inputs and outputs of a pipeline that Fencepost has found by itself.

    The user has not declared it, so an output that matches no input is no mistake.
    """

    def __init__(self, reader: ApplicationReader, found_pipeline: FoundPipeline) -> None:
        self.found = found_pipeline
        aside = {name: destination.removeprefix("topic:") for name, destination in found_pipeline.aside.items()}
        self._aside = {name: destination for name, destination in aside.items() if name not in found_pipeline.outputs}
        pipeline = Pipeline(
            sources=[found_pipeline.source] if found_pipeline.source else [],
            sinks=found_pipeline.topics,
            dead_letters=sorted(set(self._aside.values())),
            service=found_pipeline.service,
            instances=[
                number for number, service in enumerate(reader.app_header.services) if service == found_pipeline.service
            ],
            place=found_pipeline.place,
        )
        super().__init__(reader.by_tokens, pipeline)

    def _read(self) -> None:
        reader = self.reader
        self.most, self.most_by_input = self.found.most, self.found.most_by_input
        self.missing, self.extra = Severity(self.found.missing), Severity(self.found.extra)
        self.keeps_last = self.found.keeps_last
        self.after_stop = set(self.found.after_stop)
        if self.found.routes:
            self.alternatives = [destination.removeprefix("topic:") for destination in self.found.places]
            self.sink = " or ".join(self.alternatives)
        self.optional = set(self.found.optional)
        # A service that cannot write one output of an input may give up its others too.
        self.refused = {
            name for send in reader.refused_for_good() for names in self._owners(send.name) for name in names
        }
        self.exempt = {*self.found.spoilt, *self.refused}
        for record in stored_in(reader, self.pipeline.sources):
            for name in self._owners(record.send.name)[record.place]:
                self.inputs.setdefault(name, []).append(record)
        records = {reference(record.send, record.place): record for record in stored_in(reader, self.pipeline.sinks)}
        self.outputs = {name: [records.get(item or "") for item in items] for name, items in self.found.outputs.items()}
        self.outputs |= {name: [None] for name in self._aside}
        if not self.pipeline.sources:
            self.accepted = set(reader.effects.accepted_us)
            self.refused_requests = self._add_requests()
        if self.pipeline.sources and set(self.pipeline.sources) <= set(reader.app_header.fed):
            self.aborted = self._take_aborted()

    def _owners(self, batch: str | None) -> Sequence[Sequence[str]]:
        return self.reader.effects.owners.get(batch or "", ())

    def place_of(self, name: str) -> str:
        return self._aside.get(name) or self.found.routes.get(name, self.sink).removeprefix("topic:")

    def checked_words(self, title: str, records: int) -> str:
        destination = self.sink if self.alternatives else self.pipeline.place
        return f"{self.source} to {destination} ({count(records, 'record')})"

    def why_first_output_is_untested(self) -> str | None:
        return (
            None if self.inputs.keys() - self.exempt else f"{self.source} had no input, so {self.sink} was not checked"
        )

    def mismatch(self, missing: list[str]) -> str | None:
        return None  # the runs without faults have shown that this is the right place


def found_accounts(progress: ApplicationProgress, end: Event) -> list[Account]:
    """Return what became of the inputs of each undeclared output, unless a declared pipeline covers it."""
    reader = progress.reader
    return [
        Account(FoundSides(reader, found_pipeline), progress, end)
        for found_pipeline in reader.effects.pipelines
        if not any(
            found_pipeline.topic in declared.outputs and found_pipeline.source in (declared.sources or [""])
            for declared in reader.app_header.described
        )
    ]
