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

    Fencepost treats it like the output of a pipeline that the user has declared. Inputs are named by their hashed ids.

    source: the input topic; empty if the inputs are HTTP requests.
    topic: the output topic; None if the output is a table or a file.
    outputs: input -> its outputs in this place. A Kafka record is named `BATCH#INDEX`; any other item, such as a row,
        is None.
    most: how many outputs one input may have before it counts as repeated.
    optional: the inputs that need no output.
    spoilt: the inputs that Fencepost has damaged on purpose. They may have any output, or none.
    aside: input -> the place in which it was dead-lettered.
    missing, extra: the `Severity` of too few outputs, and of any other finding.
    doubt: a reason why the inputs that are missing here may not be lost; empty if there is none.
    question: what the runs without faults could not establish about this place. If it is set, only missing inputs are
        shown.
    may_be_optional: the user has not marked the place as required, and another place has every input that is missing
        here.
    routes: input -> the place that it reached, if the service spreads this output over several places.
    keeps_last: the place holds only the latest input of each key, like a table with upserts.
    after_stop: the inputs whose outputs appeared only when Fencepost stopped the application.
    copies: a question, if inputs have more than `most` outputs even without faults.
    most_by_input: input -> how many outputs it may have in all, where its own number without faults replaces `most`.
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
    copies: str = ""
    most_by_input: Mapping[str, int] = {}

    @property
    def places(self) -> list[str]:
        return list(dict.fromkeys([self.place, *sorted(self.routes.values())]))

    @property
    def topics(self) -> list[str]:
        return [destination.removeprefix("topic:") for destination in self.places if destination.startswith("topic:")]


class PartialRequest(NamedTuple):
    """A failed HTTP request that has only some of the outputs of a successful one, such as an event without its row.

    is_violation: one required place has the request's output, and another lacks it.
    doubtful: the places involved that the user has not marked as required.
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

    owners, keys: batch name -> for each record in it, the inputs that it was made from, and its key.
    accepted_us: by input, when its request was answered with success.
    unsure: the inputs whose requests have failed.
    states: [input topic, place] for each compared place whose content cannot be traced to single inputs, such as a
        total.
    sources: the topics whose consumers write to some topic, table or file.
    unchecked: a phrase for each other consumer, whose output therefore was not checked.
    keepers: the places in which a sweep's unusual input, such as a poison pill, was dead-lettered.
    left_out: a phrase for each field or number that was not compared with the runs without faults.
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
    left_out: Sequence[str] = ()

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


def number_line(destination: str, number: str) -> str:
    """Return the line of `fencepost.toml` that states a place's effects per input, such as 2 or 0-1."""
    value = number if number.isdecimal() else json.dumps(number)
    return f"effects-per-input.{json.dumps(destination, ensure_ascii=False)} = {value}"


def both_answers(destination: str, harmless: str = "optional") -> str:
    """Return the advice on how to declare a topic, table or file as either harmless or required."""
    return f'if that is harmless, add {effects_line(destination, harmless)}; "required" makes it a violation'
