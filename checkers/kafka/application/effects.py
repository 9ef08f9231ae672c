"""Where a service's input has arrived, if the user has declared no pipeline. The history's header stores this.

A *place* is a topic, a table or a file. A *token* is a unique value in an input, by which it is recognised there. All
ids are hashes.
"""

import json
from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import Any, NamedTuple, Self


class Severity(StrEnum):
    """What a finding in an undeclared output means for the verdict: INVALID, UNKNOWN, or only a note."""

    VIOLATION = "violation"
    QUESTION = "question"
    NOTE = "note"


class FoundPipeline(NamedTuple):
    """A topic, table or file that one consumer's input reaches in runs without faults, and its content in this run.

    source: a topic, or nothing for the HTTP requests.
    topic: that of the place, if it is one.
    outputs: by input, `BATCH#INDEX` of each of its records there, or None for another item.
    most: how many outputs a record may have.
    optional: the inputs that need none.
    spoilt: those for which any output is right.
    aside: by input, the place in which it was set aside.
    missing, extra: the `Severity` of too few outputs, and of any other finding.
    doubt: why the missing inputs may be no loss.
    question: what the runs without faults have left open about it. It then shows only the missing inputs.
    may_be_optional: nobody has required it, and another place has all that is missing here.
    routes: by input, its place, if several places form this output.
    keeps_last: it keeps the last input of each key.
    after_stop: the inputs that came only when the application was stopped.
    """

    service: str
    source: str
    place: str
    topic: str | None
    outputs: Mapping[str, Sequence[str | None]]
    most: int = 1
    optional: Sequence[str] = ()
    spoilt: Sequence[str] = ()
    aside: Mapping[str, str] = {}
    missing: str = Severity.VIOLATION
    extra: str = Severity.VIOLATION
    doubt: str = ""
    question: str = ""
    may_be_optional: bool = False
    routes: Mapping[str, str] = {}
    keeps_last: bool = False
    after_stop: Sequence[str] = ()

    @property
    def places(self) -> list[str]:
        return list(dict.fromkeys([self.place, *sorted(self.routes.values())]))

    @property
    def topics(self) -> list[str]:
        return [destination.removeprefix("topic:") for destination in self.places if destination.startswith("topic:")]


class PartialRequest(NamedTuple):
    """A failed HTTP request that has only some of the outputs of a successful one, such as an event without its row.

    is_violation: a required place has it, and another lacks it.
    doubtful: the places that nobody has required.
    """

    name: str
    reached: Sequence[str]
    missing: Sequence[str]
    is_violation: bool
    doubtful: Sequence[str]


class Difference(NamedTuple):
    """A difference from the runs without faults that belongs to no single input, such as another total."""

    severity: str
    what: str
    advice: str = ""


class FoundEffects(NamedTuple):
    """Where the input of one run has arrived, for the consumers that have no declared pipeline.

    owners, keys: by batch, the inputs that each record belongs to, and its key.
    accepted_us: by input, when its request was answered with success.
    unsure: the inputs whose requests have failed.
    states: the source and the place of each state without tokens that was compared.
    sources: the topics whose consumers have a lasting effect.
    unchecked: the other consumers, a phrase each.
    keepers: the places that have set the unusual input aside.
    """

    pipelines: Sequence[FoundPipeline] = ()
    differences: Sequence[Difference] = ()
    owners: Mapping[str, Sequence[Sequence[str]]] = {}
    keys: Mapping[str, Sequence[str | None]] = {}
    accepted_us: Mapping[str, int] = {}
    unsure: Sequence[str] = ()
    states: Sequence[Sequence[str]] = ()
    sources: Sequence[str] = ()
    unchecked: Sequence[str] = ()
    partial: Sequence[PartialRequest] = ()
    keepers: Sequence[str] = ()

    def to_data(self) -> dict[str, Any]:
        """Return the found outputs as JSON data, for the header of a history."""
        data: dict[str, Any] = json.loads(json.dumps(self._asdict()))
        return data

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read the found outputs from the header of a history."""
        plain = cls(**data)
        return plain._replace(
            pipelines=[FoundPipeline(*fields) for fields in plain.pipelines],
            partial=list(map(PartialRequest._make, plain.partial)),
            differences=list(map(Difference._make, plain.differences)),
        )


def effects_line(destination: str, demand: str) -> str:
    """Return the line of `fencepost.toml` that marks a topic, table or file as required, optional or ignored."""
    return f'effects.{json.dumps(destination, ensure_ascii=False)} = "{demand}"'


def both_answers(destination: str, harmless: str = "optional") -> str:
    """Return the advice on how to declare a topic, table or file as either harmless or required."""
    return f'if that is harmless, add {effects_line(destination, harmless)}; "required" makes it a violation'
