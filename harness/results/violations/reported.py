"""A violation with everything that is shown about it, and its form in `results.json`.

Violations become JSON only when a run's report is written, and become objects again as soon as it is read.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple, Self

from fencepost.checkers.core.details import NO_DETAILS, Details
from fencepost.checkers.core.findings import Result, Violation, ViolationId
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.results.violations.explanation import Explanation, ExplanationStep, StoryLine
from fencepost.model.bugs.released import FlawData

#: A broken rule, with the partition, group or key on which it broke.
Subject = tuple[str, str | None]


class BaselineViolation(NamedTuple):
    """A violation of the same rule in the run without a plugin's changes."""

    time_us: int
    node: int | None
    key: str | None
    message: str

    @classmethod
    def nearest(cls, violation: ReportedViolation, of_baseline: Iterable[ReportedViolation]) -> Self | None:
        """Return the baseline's violation of this rule that is most like this one, if there is any."""
        same = [
            cls(earlier.time_us, earlier.node, earlier.key, earlier.message)
            for earlier in of_baseline
            if earlier.rule == violation.rule
        ]
        return min(
            same,
            key=lambda candidate: (candidate.key != violation.key, not candidate.is_same_as(violation)),
            default=None,
        )

    def is_same_as(self, violation: ReportedViolation) -> bool:
        """Return whether both have the same time, node and key."""
        return (self.time_us, self.node, self.key) == (violation.time_us, violation.node, violation.key)


@dataclass(slots=True)
class ReportedViolation:
    """One violation in a run's report. The first fields are those of `Violation`. JSON omits later ones that are None.

    checker: the name of the checker that found the violation.
    because: the explanation as plain lines, if an early release stored the violation without steps.
    faults: on real servers, the faults that were in force.
    flaws: in a run as released, the known flaws that cause the violation. Empty if none does, None if not traced.
    after: the ids of those flaws if it only lies within their damage, and so is not judged.
    may_be: the known flaws of which the history shows only the occasion.
    setting: the user's setting that permits it, as `name=value`.
    without_change: with a plugin's change, the rules that the same run breaks without the change.
    in_baseline: if the baseline of a change or a patch breaks this rule too, the most similar violation there.
    kafka_findings: with Kafka's own code, those of its run.
    story: in an application's run, what happened to the first affected record.
    client_bug: the id of the known bug of a client library that explains the violation.
    keys, logged, output: the affected records' keys, the application's nearest error, and what `verify` printed.
    requests: for a client library, the requests behind the violation, as JSON data.
    """

    rule: str
    checker: str
    message: str
    time_us: int
    node: int | None = None
    key: str | None = None
    events: Sequence[int] = ()
    details: Details = NO_DETAILS
    explanation: Explanation = field(default_factory=Explanation)
    because: Sequence[str] | None = None
    faults: Sequence[str] | None = None
    flaws: Sequence[FlawData] | None = None
    without_change: Sequence[str] | None = None
    in_baseline: BaselineViolation | None = None
    kafka_findings: CodeFindings | None = None
    story: Sequence[StoryLine] | None = None
    client_bug: str | None = None
    keys: Sequence[str] | None = None
    logged: Sequence[str] | None = None
    output: Sequence[str] | None = None
    requests: Sequence[Mapping[str, Any]] | None = None
    after: Sequence[str] | None = None
    may_be: Sequence[str] | None = None
    setting: str | None = None
    #: The JSON that it was read from, which may have the fields of another release. `replace` drops it.
    _stored: dict[str, Any] | None = field(default=None, init=False, compare=False, repr=False)

    @property
    def subject(self) -> Subject:
        """Its rule and its object. The violations of one subject have one cause."""
        return self.rule, self.key

    @property
    def identity(self) -> ViolationId:
        """As that of its `Violation`."""
        return self.rule, self.key, self.node, self.time_us, tuple(self.events)

    @property
    def known_flaws(self) -> tuple[str, ...]:
        """The ids of the flaws that explain it, or within whose damage it lies."""
        return tuple(flaw["id"] for flaw in self.flaws or ())

    @property
    def is_new(self) -> bool:
        """Whether its cause was sought, and is neither a known flaw nor a setting of the user's."""
        return self.flaws is not None and not (self.flaws or self.setting)

    @property
    def lacks_details(self) -> bool:
        """Whether a release stored the violation that did not yet write `details`."""
        return self._stored is not None and "details" not in self._stored

    @property
    def step_lines(self) -> Sequence[str]:
        """The steps of the explanation with their remarks, a line each."""
        return self.because or [step.line for step in self.explanation.steps]

    @property
    def shown_steps(self) -> Sequence[ExplanationStep]:
        """The story of the affected record if there is one, or else the cluster's steps."""
        return [line.as_step() for line in self.story] if self.story else self.explanation.steps

    @property
    def source_lines(self) -> list[str]:
        """The application's source lines in the story, each once, as FILE:LINE."""
        return list(dict.fromkeys(source for line in self.story or () for source in line.places))

    def without_records(self) -> Self:
        """Return the violation without the record keys and the output of the user's application."""
        return replace(self, keys=None, logged=None, output=None)

    def to_data(self) -> dict[str, Any]:
        """Return the violation as `results.json` and `--json` have it."""
        if self._stored is not None:
            return self._stored
        data = {
            "rule": self.rule,
            "checker": self.checker,
            "message": self.message,
            "time_us": self.time_us,
            "node": self.node,
            "key": self.key,
            "events": list(self.events),
            "details": self.details.to_data(),
            **self.explanation.to_data(),
            **_present(faults=self.faults, flaws=self.flaws, without_change=self.without_change),
        }
        data |= _present(after=self.after, may_be=self.may_be)
        if self.setting is not None:
            data["setting"] = self.setting
        if self.in_baseline is not None:
            data["in_baseline"] = self.in_baseline._asdict()
        if self.kafka_findings is not None:
            data["kafka_findings"] = self.kafka_findings.to_data()
        if self.story is not None:
            story = [line._asdict() for line in self.story]
            data["client_bug"] = self.client_bug
            data |= _present(keys=self.keys, story=story, logged=self.logged, output=self.output)
        return data | _present(requests=self.requests)

    @classmethod
    def from_data(cls, data: dict[str, Any]) -> Self:
        """Read a violation that any release has stored. Raises one of `MALFORMED_VIOLATION` for other data."""
        story = data.get("story")
        violation = cls(
            rule=data["rule"],
            checker=data.get("checker") or "",
            message=data["message"],
            time_us=data["time_us"],
            node=data.get("node"),
            key=data.get("key"),
            events=tuple(data.get("events") or ()),
            details=Details.from_data(data.get("details") or {}),
            explanation=Explanation.from_data(data),
            because=None if "steps" in data else data.get("because", ()),
            faults=data.get("faults"),
            flaws=data.get("flaws"),
            without_change=data.get("without_change"),
            in_baseline=BaselineViolation(**data["in_baseline"]) if "in_baseline" in data else None,
            kafka_findings=CodeFindings.from_data(data.get("kafka_findings")),
            story=story and [StoryLine(**line) for line in story],
            client_bug=data.get("client_bug"),
            keys=data.get("keys"),
            logged=data.get("logged"),
            output=data.get("output"),
            requests=data.get("requests"),
            after=data.get("after"),
            may_be=data.get("may_be"),
            setting=data.get("setting"),
        )
        violation._stored = data
        return violation


class ReportedLoss(NamedTuple):
    """One loss by design in a run's report, with the name of the checker that found it."""

    rule: str
    checker: str
    reason: str
    message: str
    events: Sequence[int] = ()

    def to_data(self) -> dict[str, Any]:
        """Return an entry of the field `excused` of `--json`."""
        return self._replace(events=list(self.events))._asdict()

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read the result of `to_data`. Raises LookupError or TypeError for other data."""
        return cls(
            data.get("rule", ""), data.get("checker", ""), data["reason"], data["message"], data.get("events", ())
        )


MALFORMED_VIOLATION = (LookupError, TypeError, AttributeError)


def _present(**fields: Sequence[object] | None) -> dict[str, list[object]]:
    return {name: list(value) for name, value in fields.items() if value is not None}


def earliest_first(results: Iterable[Result]) -> list[tuple[str, Violation]]:
    """Return each violation with the name of its checker, in the order of a report."""
    violations = [(result.checker, violation) for result in results for violation in result.violations]
    return sorted(violations, key=lambda entry: (entry[1].time_us, entry[1].rule))


def every_violation(results: Iterable[Result]) -> list[Violation]:
    """Return all violations, also those beyond the first few of their rule. The earliest comes first."""
    violations = [violation for result in results for violation in (*result.violations, *result.unlisted)]
    return sorted(violations, key=lambda violation: violation.time_us)


def subjects_of(results: Iterable[Result]) -> list[Subject]:
    """Return each broken rule with each of its objects, the earliest first."""
    return list(dict.fromkeys((violation.rule, violation.key) for _, violation in earliest_first(results)))


def violations_of(results: Iterable[Result]) -> list[ReportedViolation]:
    """Return the violations that the checkers have found, the earliest first and not yet explained."""
    return [
        ReportedViolation(
            rule=violation.rule,
            checker=checker,
            message=violation.message,
            time_us=violation.time_us,
            node=violation.node,
            key=violation.key,
            events=violation.events,
            details=violation.details,
        )
        for checker, violation in earliest_first(results)
    ]
