"""Which upgrades are refused, and what is told of each phase. `test_target` has upgrades of real brokers."""

import pytest

from fencepost.harness.java.upgrade_paths import why_unsupported
from fencepost.harness.results.analysis.upgrade_phases import phases_in
from fencepost.histories.event import Event


@pytest.mark.parametrize(
    ("path", "why"),
    [("zk 3.9.1 4.0.0", "migrate"), ("kraft 4.4.0 3.9.1", "downgrade"), ("kraft 3.2.3 3.9.1", "preview")],
)
def test_an_unsupported_path_has_its_reason(path: str, why: str) -> None:
    assert why in why_unsupported(*path.split())


@pytest.mark.parametrize("path", ["zk 2.4.1 3.9.1", "kraft 3.3.1 4.4.0", "kraft 4.4.0 4.5.0-SNAPSHOT"])
def test_a_supported_path(path: str) -> None:
    assert why_unsupported(*path.split()) is None


def test_an_operation_counts_in_the_phase_in_which_it_ends() -> None:
    rows = [
        ("observe", "upgrade-phase", {"value": {"phase": "before"}}),
        ("invoke", "produce", {"process": 0, "key": "orders-0"}),
        ("observe", "upgrade-phase", {"value": {"phase": "brokers"}}),
        ("ok", "produce", {"process": 0, "key": "orders-0"}),
        ("info", "commit-offsets", {"process": 1, "key": "g", "error": "TIMED_OUT"}),
    ]
    events = [Event(index, index * 1_000_000, type_, f, **more) for index, (type_, f, more) in enumerate(rows)]
    before, brokers = phases_in(events)
    assert before.succeeded == 0
    assert brokers.words == "brokers, 2 s, 0 faults: 1 ok, writes within 2.0 s, 1 TIMED_OUT"
