"""The faults that the servers of whole Kafka log, against those that were injected."""

import pytest
from written.tolerated_history import SECOND, Cluster, checked

from fencepost.histories.event import FAULT
from fencepost.histories.vocabulary import OBSERVATIONS

RULE = "NoServerFault"


class Servers(Cluster):
    """The faults are read from the logs at the end, so each event has a time of its own."""

    def __init__(self) -> None:
        super().__init__(target="kafka", observations=list(OBSERVATIONS))

    def at(self, second: int) -> None:
        self.events[-1] = self.events[-1]._replace(time_us=second * SECOND)

    def hits(self, kind: str, second: int, node: int = 1, error: str | None = None) -> None:
        value = {"fault": 0, "nodes": [node], "duration_us": 5 * SECOND}
        self.add(FAULT, kind, value=value, error=error)
        self.at(second)

    def stops(self, second: int, **value: int) -> None:
        self.observe("node-stopped", 1, None, {"how": "shutdown", **value})
        self.at(second)

    def starts(self, second: int) -> None:
        self.observe("node-started", 1, None, {})
        self.at(second)

    def is_blamed(self, second: int) -> bool:
        self.observe("server-fault", 1, None, {"at_us": second * SECOND, "lines": ["ERROR", "NullPointerException"]})
        self.at(500)
        (result,) = checked(self.header, self.events, "server-faults")
        (checks,) = (claim.checks(RULE) for claim in result.claims)
        assert checks.violated + sum(checks.skipped.values()) == 1
        return result.counts == {RULE: 1}


def test_a_fault_of_an_undisturbed_server_is_a_violation() -> None:
    assert Servers().is_blamed(10)


@pytest.mark.parametrize(
    ("kind", "node", "second", "is_blamed"),
    [
        ("io-error", 1, 12, False),
        ("full-disk", 1, 75, False),
        ("full-disk", 1, 76, True),
        ("io-error", 1, 9, True),
        ("io-error", 2, 12, True),
        ("pause", 1, 12, True),
        ("log-directory-failure", 1, 200, False),
    ],
)
def test_only_its_own_failing_disk_explains_a_fault(kind: str, node: int, second: int, is_blamed: bool) -> None:
    history = Servers()
    history.hits(kind, 10, node)
    assert history.is_blamed(second) == is_blamed


def test_a_skipped_fault_explains_nothing() -> None:
    history = Servers()
    history.hits("io-error", 10, error="skipped")
    assert history.is_blamed(12)


@pytest.mark.parametrize(("kind", "second"), [("log-directory-failure", 80), ("shutdown", 20)])
def test_a_restart_ends_the_explanation(kind: str, second: int) -> None:
    for at, is_blamed in ((11, False), (second, True)):
        history = Servers()
        history.hits(kind, 10)
        history.stops(12)
        history.starts(15)
        history.stops(400)
        assert history.is_blamed(at) == is_blamed


@pytest.mark.parametrize(
    ("exit_s", "has_later_cause", "is_blamed"), [(30, False, False), (71, False, True), (30, True, True)]
)
def test_the_rule_on_exits_judges_a_fault_that_can_have_ended_the_process(
    exit_s: int, has_later_cause: bool, is_blamed: bool
) -> None:
    history = Servers()
    if has_later_cause:
        history.hits("full-disk", 28)
    history.stops(exit_s, exit_code=1)
    assert history.is_blamed(10) == is_blamed
