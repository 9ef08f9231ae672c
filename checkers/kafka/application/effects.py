"""What the harness has found by following the input of a service, as a history's header has it. Ids are hashes."""

import json
from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import Any, NamedTuple, Self


class Severity(StrEnum):
    """What a finding in a place means: INVALID, UNKNOWN, or nothing for the verdict."""

    VIOLATION = "violation"
    QUESTION = "question"
    NOTE = "note"


class FoundPipeline(NamedTuple):
    """A place that the inputs of one consumer reach in runs without faults.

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
        return [place.removeprefix("topic:") for place in self.places if place.startswith("topic:")]


class PartialRequest(NamedTuple):
    """A failed request that has reached only some of the places of an accepted one.

    is_violation: a required place has it, and another lacks it.
    doubtful: the places that nobody has required.
    """

    name: str
    reached: Sequence[str]
    missing: Sequence[str]
    is_violation: bool
    doubtful: Sequence[str]


class Difference(NamedTuple):
    """Something else that differs from the runs without faults, with its `Severity`."""

    severity: str
    what: str
    advice: str = ""


class FoundEffects(NamedTuple):
    """The effects of one run.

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
        """Return it as plain JSON data."""
        data: dict[str, Any] = json.loads(json.dumps(self._asdict()))
        return data

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """The inverse of `to_data`."""
        plain = cls(**data)
        return plain._replace(
            pipelines=[FoundPipeline(*fields) for fields in plain.pipelines],
            partial=list(map(PartialRequest._make, plain.partial)),
            differences=list(map(Difference._make, plain.differences)),
        )


def effects_line(place: str, demand: str) -> str:
    """Return the line of `fencepost.toml` that says this about a place."""
    return f'effects.{json.dumps(place, ensure_ascii=False)} = "{demand}"'


def both_answers(place: str, harmless: str = "optional") -> str:
    """Return the end of a question about a place."""
    return f'if that is harmless, add {effects_line(place, harmless)}; "required" makes it a violation'
