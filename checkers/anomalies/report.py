"""The result of an anomaly analysis: the anomalies, which of them count, and which consistency models they rule out.

An anomaly that the requested guarantee permits is reported as `allowed`, with the reason, and does not affect the
verdict. For example, Kafka never isolates writes, so interleaved sends are reported but are not a violation.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from inspect import signature
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.function_names import Functions
from fencepost.checkers.core.decision import Evidence, decide
from fencepost.checkers.core.verdict import VALID, Verdict, verdict_word
from fencepost.histories.errors import InputError
from fencepost.histories.pairing import Call
from fencepost.histories.text.escaping import printable
from fencepost.histories.text.suggestions import did_you_mean

#: How many anomalies of one kind `words` shows. The JSON has all of them.
SHOWN_PER_KIND = 5
#: The end of the explanation of a cycle.
CONTRADICTION = ": a contradiction."


@dataclass(frozen=True, slots=True)
class Anomaly:
    """One occurrence of an anomaly.

    kind: its name, such as "lost-write" or "G-single-realtime".
    message: which operations show it, and why it is an anomaly.
    operations: the history indexes of these operations' invocations.
    data: details as plain data: key, values, offsets, the edges of a cycle.
    allowed: why it does not affect the verdict; None if it does.
    is_undecided: it is allowed only because the history ends too early to tell, so the verdict cannot be valid.
    """

    kind: str
    message: str
    operations: tuple[int, ...]
    data: dict[str, Any] = field(default_factory=dict)
    allowed: str | None = None
    is_undecided: bool = False

    def words(self) -> str:
        """Return the anomaly as text, starting with its name."""
        allowed = "" if self.allowed is None else f"  (allowed: {self.allowed})"
        return f"{self.kind}{allowed}: {self.message}"

    def in_one_line(self) -> Anomaly:
        """Return a copy with control characters escaped, so that a newline in a key cannot forge an output line."""
        return replace(self, message=printable(self.message))

    def to_json(self) -> dict[str, Any]:
        """Return the anomaly as plain data."""
        return {
            "kind": self.kind,
            "message": self.message,
            "operations": list(self.operations),
            "allowed": self.allowed,
            "data": self.data,
        }


@dataclass(slots=True)
class AnomalyReport:
    """The result of analysing one history.

    verdict: `invalid` if an anomaly counts; `unknown` if the history is not enough evidence; otherwise `valid`.
    anomalies: every occurrence, including the allowed ones.
    counts: the number of occurrences of each kind.
    notes: the reasons for the verdict, and its limits.
    impossible_models: the consistency models that the anomalies rule out, weaker models first.
    weakest_impossible: the weakest of these. The others are ruled out because they imply one of them.
    evidence: what was checked, what was left out, and why the verdict cannot be `valid`.
    engine: `compiled` if the C kernel for weak isolation levels has decided.
    """

    verdict: Verdict
    anomalies: list[Anomaly] = field(default_factory=list)
    counts: dict[str, int] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)
    impossible_models: list[str] = field(default_factory=list)
    weakest_impossible: list[str] = field(default_factory=list)
    evidence: Evidence = field(default_factory=Evidence)
    engine: str = "inference"

    def __post_init__(self) -> None:
        self.verdict = verdict_word(self.verdict)

    def __bool__(self) -> bool:
        """Whether the history is valid. Any other verdict is false, so that `assert report` cannot pass by mistake."""
        return self.verdict == VALID

    @property
    def kinds(self) -> list[str]:
        """The names of the anomalies that count, in alphabetical order."""
        return sorted({anomaly.kind for anomaly in self.anomalies if anomaly.allowed is None})

    def words(self) -> str:
        """Return the report as text. The anomalies that count come before the allowed ones."""
        lines = []
        groups: dict[tuple[bool, str], list[Anomaly]] = {}
        for anomaly in self.anomalies:
            groups.setdefault((anomaly.allowed is not None, anomaly.kind), []).append(anomaly)
        for (_, kind), cases in sorted(groups.items()):
            lines += [anomaly.words() for anomaly in cases[:SHOWN_PER_KIND]]
            if len(cases) > SHOWN_PER_KIND:
                lines.append(f"{kind}: {len(cases) - SHOWN_PER_KIND} more")
        return "\n".join([*lines, *self._conclusion(), *map(printable, self.notes)]) or "no anomaly"

    def _conclusion(self) -> list[str]:
        return [f"so this is not {' and not '.join(self.weakest_impossible)}"] if self.weakest_impossible else []

    def to_json(self) -> dict[str, Any]:
        """Return the report as plain data."""
        return {
            "verdict": self.verdict,
            "anomalies": [anomaly.to_json() for anomaly in self.anomalies],
            "counts": dict(self.counts),
            "notes": list(self.notes),
            "impossible_models": list(self.impossible_models),
            "weakest_impossible": list(self.weakest_impossible),
            "evidence": self.evidence.to_json(),
        }


class AnomalyModel(NamedTuple):
    """An anomaly checker for one kind of history, as `--model` selects it.

    description: what the histories contain, in one line.
    analyse: takes the calls and keyword options, and returns the report.
    options: the description of each option of `analyse`, by name.
    kinds: the definition of each anomaly that it can report, by name.
    functions: the function names that it reads, for the reference.
    """

    description: str
    analyse: Callable[..., AnomalyReport]
    options: dict[str, str]
    kinds: dict[str, str]
    functions: Functions | None = None

    def read_options(self, given: Iterable[str]) -> dict[str, Any]:
        """Parse "name=value" texts into the keyword options of `analyse`.

        A boolean option takes "yes", "no", "true" or "false"; its name alone means "yes". A numeric option takes an
        integer. The others take comma-separated names, which accumulate if the option is repeated. `initial` is not
        accepted, because it has its own command-line flag.

        Raises InputError for an unknown option or an invalid value.
        """
        options: dict[str, Any] = {}
        for text in given:
            name, _, value = text.partition("=")
            name = name.strip().replace("-", "_")
            known = [option for option in self.options if option != "initial"]
            if name not in known:
                raise InputError(
                    f"--option {text}: there is no such option; "
                    f"{did_you_mean(name, known) if known else 'this model has none'}"
                )
            parameter, earlier = signature(self.analyse).parameters[name], options.get(name)
            if parameter.annotation == int | None:
                options[name] = _whole_number(text, value)
            elif not isinstance(parameter.default, bool) and parameter.annotation != bool | None:
                names = (part.strip() for part in value.split(",") if part.strip())
                options[name] = tuple(dict.fromkeys((*options.get(name, ()), *names)))
                if not options[name] and name != "consistency_models":  # no level at all is a gap of the check
                    raise InputError(f"--option {text}: it has no value; give one, or remove the option")
            elif value.strip().lower() in ("", "yes", "no", "true", "false"):
                options[name] = value.strip().lower() not in ("no", "false")
            else:
                raise InputError(f"--option {text}: must be {name}=yes or {name}=no")
            if isinstance(earlier, int) and earlier != options[name]:
                raise InputError(f"--option {text}: {name} has another value already; give it once")
        return options


def _whole_number(text: str, value: str) -> int:
    try:
        return int(value)
    except ValueError:
        raise InputError(f"--option {text}: a whole number is expected, not {value!r}") from None


def report(anomalies: Iterable[Anomaly], *, evidence: Evidence, notes: Sequence[str] = ()) -> AnomalyReport:
    """Build the report from these anomalies.

    If no anomaly counts, and `evidence` has a gap or shows that nothing was checked, the verdict is `unknown`.
    """
    found = list(anomalies)
    counts: dict[str, int] = {}
    for anomaly in found:
        counts[anomaly.kind] = counts.get(anomaly.kind, 0) + 1
    counting = any(anomaly.allowed is None for anomaly in found)
    reasons = evidence.gaps if counting else evidence.reasons
    return AnomalyReport(decide(counting, evidence), found, counts, [*reasons, *notes], evidence=evidence)


def completed_value(call: Call) -> Any:
    """Return a call's micro-operations: from its completion if that has a list, otherwise from its invocation."""
    return call.result if isinstance(call.result, list | tuple) else call.argument
