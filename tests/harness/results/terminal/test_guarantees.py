"""The lines with which a valid result leads."""

import json
import re
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import pytest
from suite.command_line import in_process

from fencepost.checkers.core.claims import Claim, ClaimKind, Count
from fencepost.checkers.suite.registry import find_rule
from fencepost.harness.results.terminal.guarantees import OF_ACLS_AND_SESSIONS, claim_words, notable_skips, unread_lines
from fencepost.harness.results.terminal.totals import by_design_lines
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
    assert notable_skips([claim]) == ["Often in 25% of its cases, because faults postponed the deadline"]


def test_a_total_loss_has_its_balance() -> None:
    claim = Claim(ClaimKind.ACKNOWLEDGED_RECORDS)
    for _ in range(10):
        claim.count(Count.ACKNOWLEDGED)
        claim.count_loss("last-replica-standing")
        claim.waive("last-replica-standing")
    assert claim_words(claim, has_faults=True) == "10 written, 0 read back, 10 lost by design"


def records(read_back: int, lost: dict[str, int], weak: int = 0, unread: dict[str, int] | None = None) -> Claim:
    claim = Claim(ClaimKind.ACKNOWLEDGED_RECORDS, confirmed=1, losses=Counter(lost), by_design=Counter(lost))
    claim.waivers = Counter(lost) + Counter(unread)
    counts = {
        Count.READ_BACK: read_back,
        Count.EXPECTED_LOSSES: sum(lost.values()),
        Count.NOT_READ: Counter(unread).total(),
    }
    claim.counts.update(
        counts | {Count.ACKNOWLEDGED: sum(counts.values()), Count.WEAK_LOSSES: weak, Count.CHALLENGES: 1}
    )
    return claim


@pytest.mark.parametrize(
    ("claim", "words", "outcome"),
    [
        (records(5, {"weak-acks": 2}, weak=2), "held: none of 5 records with acks=all was lost", "held"),
        (records(5, {"weak-acks": 2}), "held: none of 5 records with acks=all was lost", "held"),
        (
            records(5, {"last-replica-standing": 3}, weak=2),
            "1 of 6 records with acks=all lost by design",
            "lost-by-design",
        ),
        (records(0, {"weak-acks": 2}, weak=2), "not tried: none with acks=all was read back", "not-tried"),
    ],
)
def test_an_invariant_has_only_the_losses_of_promised_records(claim: Claim, words: str, outcome: str) -> None:
    assert (claim_words(claim, has_faults=True, is_simulated=True), claim.outcome) == (words, outcome)
    assert by_design_lines([claim])[0].startswith(f"{claim.losses.total()} records: ")


@pytest.mark.parametrize(
    ("read_back", "lost", "words"),
    [
        (106, 6, "not tried: none with acks=all was read back"),
        (110, 6, "held: none of 4 records with acks=all was lost"),
        (106, 0, "held: none of 106 records was lost"),
    ],
)
def test_weak_records_that_survive_do_not_count_beside_lost_ones(read_back: int, lost: int, words: str) -> None:
    claim = records(read_back, {"weak-acks": lost}, weak=lost)
    claim.count(Count.WEAK_KEPT, 106)
    assert claim_words(claim, has_faults=True, is_simulated=True) == words


def test_a_loss_in_an_internal_log_is_not_charged_to_the_records() -> None:
    claims = [records(5, {}), Claim(ClaimKind.REPLICATED_LOGS)]
    for claim in claims:
        claim.by_design["unseen-bounce"] = 1
    assert claims[0].outcome == "held"
    assert by_design_lines(claims) == ["replicated logs: a broker lost data and restarted unnoticed"]


def test_unread_records_get_one_line_with_their_main_reason() -> None:
    unread = {"deleted-topic": 9, "outside-the-core": 3}
    assert unread_lines([records(5, {"weak-acks": 7}, 7, unread)]) == ["3 records, because a fault kept a node down"]
    unread["after-final-read"] = 1
    assert unread_lines([records(5, {}, 0, unread)]) == ["4 records, mostly because a fault kept a node down"]
    assert unread_lines([records(5, {}, 0, {"deleted-topic": 9})]) == []


def test_downtime_is_credited_to_a_fault_that_has_ended(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    options = ("--fault", "power-loss brokers at 5s for 2s", "--producer-property", "acks=all", "--duration", "10s")
    out = in_process(monkeypatch, capsys)("run", *options, "--store", tmp_path, "--verbose")[1]
    assert "(power-loss" in out
    assert not re.search(r"(?m)(had no|could not commit|got no answer) .* for [\d.]+ s$", out)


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
