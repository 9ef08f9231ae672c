"""LATE-REGISTRATION: a dead process's registration replaces the running broker's.

The test uses the schedule from the docs, in which TCP retransmission delays the request.
"""

from functools import cache

from small_runs.steady_workload import example_spec

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.histories.event import Event
from fencepost.model.bugs.catalogue import all_bugs

BUG = "LATE-REGISTRATION"
PAUSED_US = 9_000_000


@cache
def run_schedule(*bugs: str) -> RunResult:
    return run(example_spec("late-registration", bugs))


def registrations(result: RunResult) -> list[Event]:
    """Return the registrations of broker 1 that were accepted after its pause."""
    return [
        event
        for event in result.events
        if event.f == "broker-registration"
        and event.value["broker"] == 1
        and event.error is None
        and event.time_us > PAUSED_US
    ]


def test_without_the_guard_the_living_broker_is_refused_until_it_is_restarted() -> None:
    result = run_schedule(BUG)
    broken = {violation.rule for one in result.results for violation in one.violations}
    assert broken >= set(all_bugs()[BUG].rules)
    (late,) = registrations(result)
    assert late.value["incarnation_id"] != late.value["previous_incarnation_id"]


def test_a_broker_that_was_replaced_by_a_dead_one_registers_again() -> None:
    result = run_schedule()
    assert result.verdict == "valid"
    late, again = registrations(result)
    assert again.value["incarnation_id"] == late.value["previous_incarnation_id"]
    assert again.value["previous_incarnation_id"] == late.value["incarnation_id"]
