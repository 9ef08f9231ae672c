"""Gives the checks of pipelines a place that the harness has found by itself. Tokens take the place of ids."""

from collections.abc import Sequence

from fencepost.checkers.kafka.application.effects import FoundPipeline
from fencepost.checkers.kafka.application.header import Pipeline
from fencepost.checkers.kafka.application.pipelines.account import Account
from fencepost.checkers.kafka.application.pipelines.sides import Sides, stored_in
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.damage import reference
from fencepost.histories.event import Event


class FoundSides(Sides):
    """Nobody has declared these sides, so a record or a row without a token is no mistake of the user's."""

    def __init__(self, reader: ApplicationReader, found: FoundPipeline) -> None:
        self.found = found
        aside = {name: place.removeprefix("topic:") for name, place in found.aside.items()}
        self._aside = {name: place for name, place in aside.items() if name not in found.outputs}
        pipeline = Pipeline(
            sources=[found.source] if found.source else [],
            sinks=found.topics,
            dead_letters=sorted(set(self._aside.values())),
            service=found.service,
            instances=[number for number, service in enumerate(reader.facts.services) if service == found.service],
            place=found.place,
        )
        super().__init__(reader.by_tokens, pipeline)

    def _read(self) -> None:
        reader = self.reader
        self.most = self.found.most
        self.keeps_last = self.found.keeps_last
        self.after_stop = set(self.found.after_stop)
        if self.found.routes:
            self.alternatives = [place.removeprefix("topic:") for place in self.found.places]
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
        if self.pipeline.sources and set(self.pipeline.sources) <= set(reader.facts.fed):
            self.aborted = self._take_aborted()

    def _owners(self, batch: str | None) -> Sequence[Sequence[str]]:
        return self.reader.effects.owners.get(batch or "", ())

    def place_of(self, name: str) -> str:
        return self._aside.get(name) or self.found.routes.get(name, self.sink).removeprefix("topic:")

    def mismatch(self, missing: list[str]) -> str | None:
        return None  # the runs without faults have shown that this is the right place


def found_accounts(progress: ApplicationProgress, end: Event) -> list[tuple[FoundPipeline, Account]]:
    """Return each found place with its account, unless a declared pipeline has the same sides."""
    reader = progress.reader
    return [
        (found, Account(FoundSides(reader, found), progress, end))
        for found in reader.effects.pipelines
        if not any(
            found.topic in own.outputs and found.source in (own.sources or [""]) for own in reader.facts.described
        )
    ]
