"""The lines with which a valid result leads."""

import json
import re
from pathlib import Path
from types import SimpleNamespace

import pytest
from command_line import in_process

from fencepost.checkers.core.claims import Claim, ClaimKind, Count
from fencepost.checkers.suite.registry import find_rule
from fencepost.harness.results.terminal.guarantees import OF_ACLS_AND_SESSIONS, claim_words, notable_skips
from fencepost.histories.seen_epochs import QUORUM
from fencepost.model.cluster.message_epochs import refused_epoch
from fencepost.model.protocol.raft import EndQuorumEpochRequest, RaftFetchRequest


def test_only_a_failover_tries_the_controller(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)

    def lines(*faults: object) -> list[str]:
        Path("faults.json").write_text(json.dumps({"faults": faults, "workload": []}))
        options = ("--seed", 1, "--duration", "4s", "--schedule", "faults.json")
        return in_process(monkeypatch, capsys)("run", *options)[1].splitlines()

    assert lines()[:2] == ["VALID: 1 run without any fault", "  single controller      not tried: no failover"]
    first, controller, *_ = lines({"kind": "pause", "at": "1s", "duration": "2s", "target": "active-controller"})
    assert (first, controller) == ("VALID: 1 run with 1 fault", "  single controller      held through 1 failover")


def test_skipped_checks_are_shown_where_their_share_matters() -> None:
    claim = Claim(ClaimKind.RECOVERY)
    for rule, compared in (("Often", 3), ("Seldom", 99)):
        claim.checks(rule).compared = compared
        claim.checks(rule).skipped["postponed-by-fault"] = 1
    assert notable_skips([claim]) == ["25% of the checks of Often (faults postponed the deadline)"]


def test_a_total_loss_has_its_balance() -> None:
    claim = Claim(ClaimKind.ACKNOWLEDGED_RECORDS)
    for _ in range(10):
        claim.count(Count.ACKNOWLEDGED)
        claim.count_loss("last-replica-standing")
        claim.waive("last-replica-standing")
    assert claim_words(claim, has_faults=True) == "10 written, 0 read back, 10 lost by design"


def test_the_balance_says_which_records_came_after_the_final_read() -> None:
    claim = Claim(ClaimKind.ACKNOWLEDGED_RECORDS)
    for reason in ("after-final-read", "after-final-read", "no-final-read"):
        claim.count(Count.ACKNOWLEDGED)
        claim.count(Count.NOT_READ)
        claim.waive(reason)
    assert claim_words(claim, has_faults=True) == "3 written, 0 read back, 1 not read, 2 too late for the final read"


def test_acls_and_watches_are_no_comparisons_of_metadata() -> None:
    claim = Claim(ClaimKind.METADATA_CONSISTENCY)
    for rule in ("StateMachineDeterminism", "AclEnforced", "ZkWatchBeforeData"):
        claim.checks(rule).compared = 5
    assert claim_words(claim, has_faults=True) == "held in 5 comparisons"
    assert all(map(find_rule, OF_ACLS_AND_SESSIONS))


@pytest.mark.parametrize(
    ("schedule", "words"),
    [
        ("zombie-controller", r"epoch fencing +held for controller"),
        ("none.json", r"epoch fencing .*not tried: no stale (request|controller)"),
        ("last-replica-standing", r"^VALID: 1 run with 3 faults; 3 records lost by design\n"),
        ("majority.json", r"recovery +not checked where the quorum had lost(.|\n)*101 stays down, 102 stays down"),
    ],
)
def test_a_passing_run_says_what_it_has_not_shown(
    schedule: str, words: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("none.json").write_text(json.dumps({"mode": "zk", "duration": "2s", "faults": []}))
    kills = [{"kind": "kill", "at": "2s", "target": f"controller {node}", "remains": True} for node in (101, 102)]
    Path("majority.json").write_text(json.dumps({"duration": "3s", "faults": kills}))
    code, out, err = in_process(monkeypatch, capsys)("run", "--schedule", schedule)
    assert (code, bool(re.search(words, out))) == (0, True), out + err


@pytest.mark.parametrize(
    ("kind", "challenges", "reason", "outcome"),
    [
        (ClaimKind.SINGLE_CONTROLLER, 1, None, "held"),
        (ClaimKind.SINGLE_CONTROLLER, 0, None, "not-tried"),
        (ClaimKind.SINGLE_CONTROLLER, 1, "wiped-disk", "lost-by-design"),
        (ClaimKind.RECOVERY, 1, "majority-lost", "not-checked"),
    ],
)
def test_the_outcome_refines_the_status(kind: ClaimKind, challenges: int, reason: str | None, outcome: str) -> None:
    claim = Claim(kind, confirmed=5)
    claim.count(Count.CHALLENGES, challenges)
    claim.by_design.update([reason] if reason else [])
    data = Claim.from_json(claim.to_json()).to_json()
    assert (data["status"], data["outcome"]) == ("held", outcome)
    assert ("held" in claim_words(claim, has_faults=True)) == (outcome == "held")


@pytest.mark.parametrize(
    ("stale", "error", "refused"),
    [
        (EndQuorumEpochRequest(103, 1, ()), "FENCED_LEADER_EPOCH", "controller"),
        (EndQuorumEpochRequest(103, 1, ()), "INCONSISTENT_VOTER_SET", None),
        (RaftFetchRequest(1, 1, 0, 0, 0), "FENCED_LEADER_EPOCH", "quorum"),
    ],
)
def test_only_a_deposed_leaders_refused_epoch_tries_the_quorums_controller_epoch(
    stale: object, error: str, refused: str | None
) -> None:
    assert refused_epoch(stale, SimpleNamespace(error=error), QUORUM) == refused
