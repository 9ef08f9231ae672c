"""No tolerance or duty rests on a figure that the checked server has measured (`Measured` in the vocabulary)."""

import ast
from collections.abc import Iterator

import pytest
from suite.locations import ROOT

from fencepost.checkers.policy import causes
from fencepost.histories.vocabulary import OBSERVATIONS

#: attribute -> the names of the events in which it is a measurement, with their base classes that declare it so
MEASURED: dict[str, set[str]] = {}
for kind in {base for event in OBSERVATIONS.values() for base in event.__mro__ if hasattr(base, "FIELDS")}:
    for attribute, field in kind.FIELDS.items():
        if field.is_measured:
            MEASURED.setdefault(attribute, set()).add(kind.__name__)
#: Other objects have attributes of these names too. They count where an annotation shows the event.
AMBIGUOUS = {"start_offset", "end_offset", "log_start_offset", "next_offset", "reported"}

#: The only readers. Each holds the figure against its server, or bounds it by the history. None may give a reason.
COMPARISONS = {
    "kafka/groups/sessions.py: _check_expiry",
    "kafka/metadata/broker_admission.py: _check_caught_up",
    "kafka/metadata/broker_admission.py: _check_silence",
    "kafka/metadata/controller_fencing.py: _on_registration",
    "kafka/metadata/single_controller.py: _check_claim",
    "kafka/offsets/kafka_store.py: load",
    "kafka/replication/retention.py: _lower_figure",
    "kafka/share_groups/locks.py: _on_drained",
    "kafka/share_groups/records.py: _allowed_start",
    "kafka/share_groups/records.py: _on_loaded",
    "kafka/stability/timeouts.py: _on_member_expired",
    "kafka/zookeeper/sessions.py: _on_expired",
}


def names_in(node: ast.AST) -> set[str]:
    return {getattr(part, "id", None) or getattr(part, "attr", "") for part in ast.walk(node)}


def readers(source: str) -> Iterator[ast.FunctionDef]:
    """Yield the functions that read a measurement, as an attribute, in a pattern or by its key."""
    for function in ast.walk(ast.parse(source)):
        if isinstance(function, ast.FunctionDef):
            types = {argument.arg: names_in(argument) for argument in function.args.args}
            if any(is_read(node, types) for node in ast.walk(function)):
                yield function


def is_read(node: ast.AST, types: dict[str, set[str]]) -> bool:
    match node:
        case ast.Attribute(value, name) if name in MEASURED:
            return name not in AMBIGUOUS or bool(types.get(ast.unparse(value), set()) & MEASURED[name])
        case ast.MatchClass(kind, kwd_attrs=names):
            return any(names_in(kind) & MEASURED.get(name, set()) for name in names)
        case ast.Subscript(ast.Attribute(attr="value"), ast.Constant(name)):
            return name in MEASURED.keys() - AMBIGUOUS
    return False


def gives_reason(function: ast.FunctionDef) -> bool:
    reasons = {name for name, value in vars(causes).items() if isinstance(value, causes.Reason)}
    return bool(names_in(function) & {*reasons, "Cause", "skip", "withdraw", "waive", "is_exempt", "Exemption"})


def test_only_the_listed_comparisons_read_a_measurement():
    folder = ROOT / "checkers"
    paths = [path for package in ("kafka", "policy", "state", "suite") for path in (folder / package).rglob("*.py")]
    # The checkers of an application check the program. They go by the cluster, which the other checkers check.
    paths = [path for path in paths if "application" not in path.relative_to(folder).parts]
    reading = {
        f"{path.relative_to(folder).as_posix()}: {function.name}": function
        for path in paths
        for function in readers(path.read_text())
    }
    assert set(reading) == COMPARISONS
    assert [name for name, function in reading.items() if gives_reason(function)] == []


@pytest.mark.parametrize(
    ("kind", "figure", "is_found"),
    [
        ("Event", "event.age_us", True),
        ("Event", "event.value['kept_bytes']", True),
        ("ev.ShareLoaded", "event.start_offset", True),
        ("ev.SegmentStored", "event.start_offset", False),
    ],
)
def test_a_tolerance_that_reads_one_is_found(kind, figure, is_found):
    source = f"def why(event: {kind}): return EXPIRED if {figure} > 5 else None"
    assert [gives_reason(function) for function in readers(source)] == [True] * is_found
