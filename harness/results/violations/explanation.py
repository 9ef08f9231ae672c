"""The explanation of a violation: the steps that led to it, and what variations of the run have shown."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, Self


class ExplanationStep(NamedTuple):
    """One step on the way to a violation.

    time_us, node: when and where it happened.
    words: what happened, with the time.
    remarks: the circumstances.
    kind: "fault", "event", "change" for a plugin's decision that differs from Kafka's, or "contrary" if a remark says
        that the node acted against the state of the cluster.
    events: the indexes of its events.
    position: the index of the last event up to the step.
    message: (sender, sent_us, receiver, read_us) of the message that the node handled or sent.
    main_remark: the one that matters most.
    has_trigger: the first remark names the message of Raft or Zab that made the node take the step.
    is_traced: the offending state, or the work that never ended, leads to this step. The others are only likely.
    message_number: the position of its message among all that the run has sent.
    """

    time_us: int
    node: int | None
    kind: str
    words: str
    remarks: list[str]
    events: list[int]
    position: int
    message: tuple[int, int, int, int] | None
    main_remark: str | None = None
    has_trigger: bool = False
    is_traced: bool = False
    message_number: int | None = None

    @property
    def line(self) -> str:
        """The step with its remarks, in one line."""
        return ". ".join([self.words, *(remark[:1].upper() + remark[1:] for remark in self.remarks)])

    def to_data(self) -> dict[str, Any]:
        """Return the step as `results.json` stores it."""
        return {**self._asdict(), "message": self.message and list(self.message)}

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read a stored step. Earlier releases did not store which remark matters most, so it is then the first."""
        known = {name: data[name] for name in cls._fields if name in data}
        known.setdefault("main_remark", next(iter(data["remarks"]), None))
        return cls(**known)


class LogLine(NamedTuple):
    """An entry in the log of a server or a client of whole Kafka.

    time_us: in whole milliseconds; negative while the cluster starts.
    text: the level, the message and the logger. A stack trace follows on further lines.
    """

    time_us: int
    node: int
    text: str


class Quote(NamedTuple):
    """A log line near a step. step: that step's number, from 1. who: the name of the node."""

    step: int
    time_us: int
    who: str
    text: str


class FrequentLine(NamedTuple):
    """A kind of ERROR or WARN line. times: how often it was logged. The other fields are those of the first one."""

    times: int
    time_us: int
    who: str
    text: str


class Situation(NamedTuple):
    """The cluster's state just before the wrong decision. The most important line of each list is its first.

    step: the number of the decision among the steps, from 1.
    """

    step: int
    state: list[str]
    in_progress: list[str]


class ExperimentResult(NamedTuple):
    """The result of running a failure again with one change, such as one fault less.

    outcome: `passes`, `fails` or `fails otherwise`.
    rules: the rules that the changed run breaks.
    """

    change: str
    outcome: str
    rules: list[str]


class ChangeBlame(NamedTuple):
    """What experiments have shown about the part that a plugin's changes have in a violation.

    needed: each override without which the rule holds, as "Class.method" -> FILE:LINE.
    undecided: those without which the run could not be checked.
    timings, failed_timings: how often the baseline was tried, and how often it broke the rule.
    """

    needed: Mapping[str, str]
    undecided: Sequence[str]
    timings: int
    failed_timings: int


class Divergence(NamedTuple):
    """The first difference between the failing run and an experiment that passes.

    run: what the experiment has changed.
    failing, passing: the first events that only that run has, as sentences.
    """

    run: str
    time_us: int
    failing: list[str]
    passing: list[str]


class StateDifference(NamedTuple):
    """The entries in which the metadata of two nodes differs, or that of a snapshot and the log.

    sides: the names of the two.
    entries: the first differing entries, each as (name, value on the first side, value on the second).
    total: the number of all differing entries.
    note: which side the committed log agrees with, or why the entries are not known.
    wrong_node: the node of the side that disagrees with the committed log, if that is known.
    """

    sides: Sequence[str] = ()
    entries: Sequence[Sequence[str]] = ()
    total: int = 0
    note: str = ""
    wrong_node: int | None = None

    def to_data(self) -> dict[str, Any]:
        """Return the difference as `results.json` stores it."""
        return self._asdict() | {"sides": list(self.sides), "entries": list(map(list, self.entries))}


@dataclass(frozen=True, slots=True)
class Explanation(Mapping[str, Any]):
    """How a run came to violate a rule. For users of `RunResult.explained` it is also the mapping of its JSON fields.

    is_about_servers: a server is at fault, and not a client. Only then does the JSON have `before`.
    before: the cluster's state just before that server's wrong decision, or None if none was found.
    experiments: None if the run was not varied.
    untried: the number of experiments for which the budget was too small.
    difference: None unless the rule has compared the digests of two states.
    blame: None unless a plugin's changes were examined.
    log_lines: with whole Kafka, the few that are about the violation.
    frequent_lines: with whole Kafka, the commonest errors and warnings about the violation's objects.
    """

    steps: Sequence[ExplanationStep] = ()
    is_about_servers: bool = False
    before: Situation | None = None
    experiments: Sequence[ExperimentResult] | None = None
    untried: int = 0
    divergence: Divergence | None = None
    difference: StateDifference | None = None
    blame: ChangeBlame | None = None
    log_lines: Sequence[Quote] = ()
    frequent_lines: Sequence[FrequentLine] = ()

    def to_data(self) -> dict[str, Any]:
        """Return the fields that the explanation adds to a violation in `results.json`."""
        data: dict[str, Any] = {
            "because": [step.line for step in self.steps],
            "steps": [step.to_data() for step in self.steps],
        }
        if self.is_about_servers:
            data["before"] = self.before and self.before._asdict()
        if self.experiments is not None:
            data["experiments"] = [experiment._asdict() for experiment in self.experiments]
            data["untried"] = self.untried
            data["parting"] = self.divergence and self.divergence._asdict()
        if self.difference is not None:
            data["difference"] = self.difference.to_data()
        if self.blame is not None:
            data["change_blame"] = self.blame._asdict()
        if self.log_lines:
            data["log_lines"] = [quote._asdict() for quote in self.log_lines]
        if self.frequent_lines:
            data["frequent_lines"] = [line._asdict() for line in self.frequent_lines]
        return data

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read the explanation of a stored violation. Raises LookupError or TypeError if it is malformed."""
        experiments = data.get("experiments")
        return cls(
            steps=[ExplanationStep.from_data(step) for step in data.get("steps") or ()],
            is_about_servers="before" in data,
            before=Situation(**data["before"]) if data.get("before") else None,
            experiments=experiments and [ExperimentResult(**experiment) for experiment in experiments],
            untried=data.get("untried", 0),
            divergence=Divergence(**data["parting"]) if data.get("parting") else None,
            difference=StateDifference(**data["difference"]) if data.get("difference") else None,
            blame=ChangeBlame(**data["change_blame"]) if data.get("change_blame") else None,
            log_lines=[Quote(**quote) for quote in data.get("log_lines", ())],
            frequent_lines=[FrequentLine(**line) for line in data.get("frequent_lines", ())],
        )

    def __getitem__(self, name: str) -> Any:
        return self.to_data()[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self.to_data())

    def __len__(self) -> int:
        return len(self.to_data())


class StoryLine(NamedTuple):
    """One step in the story of a record that an application has lost or repeated.

    kind: what happened, such as `fetch`, `commit` or `fault`.
    events: the indexes of the step's first and last events.
    instance: the instance of the application that took the step, if any did.
    places: the application's source lines, as FILE:LINE.
    """

    kind: str
    time_us: int
    events: list[int]
    instance: int | None
    failed: bool
    places: list[str]
    words: str

    def as_step(self) -> ExplanationStep:
        """Return this line of a record's story as an `ExplanationStep`, for reports and the debugger."""
        return ExplanationStep(
            self.time_us, None, self.kind, self.words, [], self.events, position=self.events[-1], message=None
        )
