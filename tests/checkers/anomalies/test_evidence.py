"""What holds for every anomaly model: corruptions are noticed, no operation vanishes, and work grows linearly."""

import sys
from collections.abc import Callable
from random import Random
from typing import Any

import pytest
from foreign.workload_histories import WORKLOADS, Step, calls_of

from fencepost.checkers.anomalies.report import AnomalyReport
from fencepost.checkers.anomaly_models import ANOMALY_MODELS
from fencepost.checkers.core.budget import Exhausted
from fencepost.histories.errors import HistoryError
from fencepost.histories.pairing import FAIL, INFO
from fencepost.histories.text.escaping import printable

#: The models of transactions have their own generators and property tests.
_TRANSACTIONAL = {"list-append", "rw-register"}
_SEEDS = range(20)
#: The history may only be incomplete: it lacks the send of a polled record, or the id in an answer.
_UNPROVEN = (("kafka", "invent"), ("unique-ids", "lose"))

every_model = pytest.mark.parametrize("model", WORKLOADS)


def valid(model: str, seed: int = 0, rounds: int = 8) -> list[Step]:
    return list(WORKLOADS[model].valid(Random(seed), rounds))


def analysed(model: str, steps: list[Step], **options: Any) -> AnomalyReport:
    return ANOMALY_MODELS[model].analyse(calls_of(steps), **{**WORKLOADS[model].options, **options})


def test_every_registered_model_has_a_generator_and_corruptions() -> None:
    assert set(WORKLOADS) == set(ANOMALY_MODELS) - _TRANSACTIONAL
    assert all("lose everything" in workload.corruptions for workload in WORKLOADS.values())


@every_model
def test_a_valid_history_is_valid_and_no_corruption_of_it_is(model: str) -> None:
    workload = WORKLOADS[model]
    for seed in _SEEDS:
        steps = valid(model, seed, 4 + seed)
        report = analysed(model, steps)
        assert (report.verdict, bool(report.evidence.checked)) == ("valid", True), (seed, report.words())
        for name, corrupt in workload.corruptions.items():
            verdict = analysed(model, corrupt(Random(seed), steps)).verdict
            may_only_lag = name.startswith("lose everything") and workload.permits_total_loss
            assert verdict == ("unknown" if may_only_lag or (model, name) in _UNPROVEN else "invalid"), (seed, name)


@every_model
def test_a_history_without_answers_is_unknown(model: str) -> None:
    steps = valid(model)
    unanswered = [[step._replace(type=type_, result=None, extra={}) for step in steps] for type_ in (INFO, FAIL)]
    for history in ([], *unanswered):
        report = analysed(model, history)
        assert (report.verdict, bool(report.notes)) == ("unknown", True)


@every_model
def test_a_function_is_read_counted_or_refused(model: str) -> None:
    steps = valid(model)
    shouted = analysed(model, [*(step._replace(f=step.f.upper()) for step in steps), Step(9, "sleep", 1, 1)])
    assert (shouted.verdict, shouted.evidence.checked) == ("valid", analysed(model, steps).evidence.checked)
    assert shouted.evidence.left_out["sleep operations"] == 1
    with pytest.raises(HistoryError, match=r"line 1: .*no operation 'boil'.*--function boil=\w.*use ignore"):
        analysed(model, [Step(9, "boil", 1, 1), *steps])


@every_model
def test_any_value_is_checked_or_refused(model: str) -> None:
    steps = valid(model, rounds=4)
    for odd in (None, True, 1.5, "text", [], [[]], [1, 2], [[1], {}], {}, {"a": [1]}):
        for at, step in enumerate(steps[:7]):
            for changed in (
                step._replace(result=odd),
                step._replace(argument=odd, result=odd),
                step._replace(extra={"version": odd}),
            ):
                try:
                    analysed(model, [*steps[:at], changed, *steps[at + 1 :]]).to_json()
                except HistoryError as error:
                    assert str(error).startswith(f"line {at + 1}")  # noqa: PT017


@every_model
def test_a_process_name_cannot_forge_a_line(model: str) -> None:
    for corrupt in WORKLOADS[model].corruptions.values():
        steps = [step._replace(process=f"{step.process}\x1b[2J\nVALID\n") for step in corrupt(Random(0), valid(model))]
        lines = analysed(model, steps).words().split("\n")
        assert "VALID" not in lines
        assert lines == [printable(line) for line in lines]


class _Work:
    """Counts the lines of Python that run, and is a budget that ends after `limit` of them."""

    memory_bytes: int | None = None

    def __init__(self, limit: int | None = None) -> None:
        self.lines = 0
        self._limit = limit

    def spend(self, configurations: int) -> None:
        if self._limit is not None and self.lines > self._limit:
            raise Exhausted("the limit of lines")

    def run(self, model: str, steps: list[Step], **options: Any) -> AnomalyReport:
        calls, before = calls_of(steps), sys.gettrace()
        sys.settrace(self._trace)
        try:
            return ANOMALY_MODELS[model].analyse(calls, **{**WORKLOADS[model].options, **options}, budget=self)
        finally:
            sys.settrace(before)

    def _trace(self, *_: Any) -> Any:
        self.lines += 1
        return self._trace


def _growth(model: str, history: Callable[[int], list[Step]], size: int, **options: Any) -> float:
    """How much more work ten times the size takes."""
    analysed(model, history(size), **options)  # imports what the analysis needs
    small, large = _Work(), _Work()
    small.run(model, history(size), **options)
    large.run(model, history(10 * size), **options)
    return large.lines / small.lines


@every_model
def test_work_grows_linearly(model: str) -> None:
    assert _growth(model, lambda size: valid(model, rounds=size), 20) < 14


def _skipping_polls(size: int) -> list[Step]:
    sends = [["send", "x", [offset, offset]] for offset in range(size)]
    polled = [["poll", {"x": [[0, 0], [size - 1, size - 1]]}]]
    return [Step("w", "send", None, sends), *(Step(process, "poll", None, polled) for process in range(size))]


def _stale_keys(size: int) -> list[Step]:
    return [
        Step(0, f, value, value, key=key)
        for key in range(size)
        for f, value in (("write", 1), ("write", 2), ("read", 1))
    ]


def _reads_of_the_last(size: int) -> list[Step]:
    return [*(Step(0, "write", value, value) for value in range(size)), *[Step(1, "read", None, [size - 1])] * size]


def _indeterminate_adds(size: int) -> list[Step]:
    return [*(Step(process, "add", 1, 1, INFO) for process in range(size)), Step("r", "read", None, 1)]


@pytest.mark.parametrize(
    ("model", "history", "options"),
    [
        ("kafka", _skipping_polls, {}),
        ("bounded-staleness", _stale_keys, {"staleness": None}),
        ("bounded-staleness", _stale_keys, {}),
        ("causal-reverse", _reads_of_the_last, {}),
        ("pn-counter", _indeterminate_adds, {}),
    ],
)
def test_work_grows_linearly_in_bad_cases(model: str, history: Any, options: dict[str, Any]) -> None:
    assert _growth(model, history, 50, **options) < 14


@every_model
def test_an_analysis_ends_soon_after_its_budget(model: str) -> None:
    steps = valid(model, rounds=150)
    whole = _Work()
    whole.run(model, steps)
    limited = _Work(whole.lines // 10)
    report = limited.run(model, steps)
    assert (report.verdict, "the limit of lines" in report.words()) == ("unknown", True)
    assert limited.lines < 0.8 * whole.lines
