"""The lines with which a valid result leads."""

import json
import re
from pathlib import Path

import pytest
from command_line import in_process

from fencepost.checkers.core.claims import Claim, ClaimKind, Count
from fencepost.checkers.suite.registry import find_rule
from fencepost.harness.results.terminal.guarantees import OF_ACLS_AND_SESSIONS, claim_words, notable_skips


def test_only_a_failover_tries_the_controller_and_its_fencing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)

    def lines(*faults: object) -> list[str]:
        Path("faults.json").write_text(json.dumps({"faults": faults, "workload": []}))
        options = ("--seed", 1, "--duration", "4s", "--schedule", "faults.json")
        return in_process(monkeypatch, capsys)("run", *options)[1].splitlines()

    assert lines()[:2] == ["VALID: 1 run without any fault", "  single controller      not tried: no failover"]
    first, controller, fencing, *_ = lines(
        {"kind": "pause", "at": "1s", "duration": "2s", "target": "active-controller"}
    )
    assert (first, controller) == ("VALID: 1 run with 1 fault", "  single controller      held through 2 elections")
    assert re.fullmatch(r"  epoch fencing +held; [1-9]\d* stale requests were refused", fencing)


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
