"""The verdict on a run: it needs evidence, and nothing overwrites a crash."""

import json
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process
from workers import pool_tasks

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.decision import NOTHING_CHECKED, Evidence, decide
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.replication.logs import MATCHING
from fencepost.checkers.kafka.run.gaps import CatastrophicFaults
from fencepost.checkers.kafka.run.requested_faults import NO_FAULT_INJECTED
from fencepost.checkers.suite.checker_set import CheckerSet
from fencepost.checkers.suite.requested import with_claims
from fencepost.checkers.suite.settlement import conclude
from fencepost.harness.judging.run import run as simulate
from fencepost.harness.results.analysis.coverage import Coverage
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import FAULT, OBSERVE, Event
from fencepost.histories.header import Header

_CHECKED = Result("checked", claims=[Claim(ClaimKind.SINGLE_CONTROLLER, confirmed=3)])
_VIOLATED = Result("violated", claims=[Claim(ClaimKind.EPOCH_FENCING, refuted=1)])
_UNREAD = Gap(GapKind.NOT_CHECKED, "a log was not read")
_UNDECIDED = Result("undecided", claims=[Claim(ClaimKind.SINGLE_CONTROLLER, confirmed=3, gaps=[_UNREAD])])
_IDLE = Result("idle", is_applicable=False)
_KILL = {"kind": "kill", "at": "500ms", "duration": "200ms", "target": "node 1"}


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def run(fencepost: Command, *faults: dict[str, Any]) -> tuple[int, dict[str, Any]]:
    Path("faults.json").write_text(json.dumps(faults))
    code, out, _ = fencepost("run", "--schedule", "faults.json", "--duration", "1s", "--clients", 2, "--json")
    return code, json.loads(out)


def test_valid_needs_something_checked_and_no_gap() -> None:
    assert decide(False, Evidence({"reads": 1})) == VALID
    assert decide(False, Evidence({"reads": 1}, gaps=["line 3 was not read"])) == UNKNOWN
    assert decide(False, Evidence({"reads": 0}, {"failed operations": 9})) == UNKNOWN
    assert decide(True, Evidence(gaps=["line 3 was not read"])) == INVALID
    assert Evidence().to_json() == {"checked": {}, "left_out": {}, "gaps": [NOTHING_CHECKED]}


@pytest.mark.parametrize(
    ("results", "verdict"),
    [
        ([_CHECKED, _VIOLATED, _UNDECIDED], INVALID),
        ([_CHECKED, _UNDECIDED], UNKNOWN),
        ([_CHECKED, _IDLE], VALID),
        ([_IDLE], UNKNOWN),
        ([Result("saw no event")], UNKNOWN),
        ([], UNKNOWN),
    ],
)
def test_the_results_of_checkers_make_one_verdict(results: list[Result], verdict: str) -> None:
    assert conclude({}, [], results).verdict == verdict


@pytest.mark.parametrize(("crashes", "verdict"), [(True, UNKNOWN), (False, VALID)])
def test_a_crash_stays_when_all_violations_of_the_checker_are_tolerated(crashes: bool, verdict: str) -> None:
    class Replication(BaseChecker):
        name, rules, consumes = "replication", (MATCHING,), frozenset({"seen"})
        claim = ClaimKind.ACKNOWLEDGED_RECORDS

        def feed(self, event: Event) -> None:
            self.compared(MATCHING)
            self.report(MATCHING, "the logs differ", event)
            if crashes:
                raise KeyError("leader_epoch")

    header = {"beyond": ["wiped-disk"]}
    events = [
        Event(0, 0, FAULT, "wiped-disk", value={"fault": 0, "nodes": [1], "beyond": True}),
        Event(1, 1, OBSERVE, "disk-lost", node=1, key="orders-0/log", value={"wiped": True}),
        Event(2, 2, OBSERVE, "seen", node=1),
    ]
    checkers = CheckerSet(header, [Replication, CatastrophicFaults])
    for event in events:
        checkers.feed(event)
    results = checkers.finish()
    assert (results[0].violations, len(results[0].excused)) == ([], 1)
    assert results[0].verdict == conclude(header, events, results).verdict == verdict


def test_json_says_what_was_checked_and_a_part_of_the_history_is_not_valid(fencepost: Command) -> None:
    code, report = run(fencepost, _KILL)
    evidence = report["evidence"]
    assert (code, evidence["gaps"]) == (0, [])
    assert evidence["checked"]["comparisons for acknowledged records"] > 0
    assert evidence["left_out"]["checkers with nothing to check"] > 0
    history = Path(report["run_directory"], "history.jsonl")
    assert json.loads(fencepost("check", history, "--json")[1])["evidence"] == evidence
    lines = history.read_text().splitlines(keepends=True)
    for kept, reason in (
        ([*lines[:50], lines[-1]], "ended before its final reads"),
        ([lines[0], *lines[2:]], "lacks 1 event"),
        ([line.replace('"broker-registration"', '"x"') for line in lines], "changed after the run"),
    ):
        history.write_text("".join(kept))
        code, out, _ = fencepost("check", history)
        assert (code, reason in out) == (2, True)


def test_a_fault_whose_failpoint_is_never_hit_makes_the_run_unknown(fencepost: Command) -> None:
    never = {
        "kind": "kill",
        "duration": "1s",
        "target": "node 2",
        "at_point": {"point": "broker.appended", "count": 1_000_000},
    }
    code, report = run(fencepost, _KILL, never)
    assert (code, report["evidence"]["left_out"]["faults that were not injected"]) == (2, 1)
    assert "fault 1, which was never triggered" in report["evidence"]["gaps"][0]
    assert fencepost("check", report["run_directory"])[0] == 2
    code, report = run(fencepost, {**never, "asked": False})
    assert (code, report["evidence"]["gaps"]) == (2, [NO_FAULT_INJECTED.message])


def test_a_fault_that_is_undone_as_it_begins_makes_the_run_unknown(fencepost: Command) -> None:
    pause = {"kind": "pause", "duration": "5s", "target": "active-controller"}
    code, report = run(fencepost, {**pause, "at": "1s"})
    assert (code, "when all faults end" in report["evidence"]["gaps"][0]) == (2, True)
    assert run(fencepost, {**pause, "at": "900ms"})[0] == 0


@pytest.mark.parametrize(
    ("kinds", "seeds", "verdict"),
    [
        ("kill", [0, 1], VALID),
        ("kill", [1], UNKNOWN),
        ("kill,pause", [0, 1], UNKNOWN),
        ("kill", [0, 2], UNKNOWN),
        ("all", [3], UNKNOWN),
    ],
)
def test_a_campaign_needs_each_kind_of_fault_that_it_names(kinds: str, seeds: list[int], verdict: str) -> None:
    outcomes = [
        SeedOutcome(0, VALID, coverage=Coverage(faults={"kill": 1}), claims=pool_tasks.claims_of()),
        SeedOutcome(1, UNKNOWN, gaps=[NO_FAULT_INJECTED]),
        SeedOutcome(2, UNKNOWN, gaps=[Gap(GapKind.CRASH, "the model crashed")]),
        SeedOutcome(3, VALID, claims=pool_tasks.claims_of(faults=0)),
    ]
    order = CampaignConfig(SimulatedSeeds(RunSpec(0, draw_from=kinds)), 0, len(seeds), 1, Path("store"))
    assert Campaign(order, [outcomes[seed] for seed in seeds]).verdict == verdict


def test_each_reason_for_unknown_has_a_kind() -> None:
    results = [_UNDECIDED, Result("b", claims=[Claim(ClaimKind.RECOVERY, gaps=[Gap(GapKind.UNFINISHED, "late")])])]
    conclusion = conclude({}, [], results, [Gap(GapKind.CRASH, "it crashed")])
    assert conclusion.gaps == [
        (GapKind.CRASH, "it crashed"),
        (GapKind.NOT_CHECKED, "undecided: a log was not read"),
        (GapKind.UNFINISHED, "b: late"),
    ]
    assert [gap.message for gap in conclusion.gaps] == conclusion.evidence.reasons
    assert [gap.kind for gap in conclude({"scheduled_faults": 1}, [], []).gaps] == [GapKind.UNSETTLED]


def test_a_run_needs_each_kind_of_fault_that_it_names(fencepost: Command) -> None:
    Path("static.properties").write_text("fencepost.quorum.dynamic=false")
    options = ("--seed", 1, "--duration", "3s", "--server-properties", "static.properties", "--json")
    assert fencepost("run", "--faults", "kill", *options)[0] == 0
    code, out, _ = fencepost("run", "--faults", "kill,remove-controller", *options)
    report = json.loads(out)
    assert (code, [gap["kind"] for gap in report["gaps"]]) == (2, ["fault-missed"])
    assert [claim["subject"] for claim in report["claims"] if claim["status"] == "open"] == ["remove-controller"]
    assert fencepost("check", report["run_directory"])[0] == 2


def test_a_claim_is_waived_if_nothing_was_acknowledged_and_only_if_its_checker_ran() -> None:
    spec = RunSpec(1, duration_us=1_000_000, faults=[], workload=[])
    idle = simulate(spec)
    header = with_claims(idle.header.updated(Header(operations=["commit-offsets", "produce"])))
    conclusion = conclude(header, idle.events, idle.results)
    waived = {claim.kind for claim in conclusion.claims if claim.status == "waived"}
    assert conclusion.verdict == VALID
    assert waived >= {ClaimKind.ACKNOWLEDGED_RECORDS, ClaimKind.COMMITTED_OFFSETS}
    others = [one for one in idle.results if all(claim.kind != ClaimKind.COMMITTED_OFFSETS for claim in one.claims)]
    assert conclude(header, idle.events, others).verdict == UNKNOWN
