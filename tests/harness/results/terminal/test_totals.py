"""A campaign's totals add up, and name no reason by its identifier."""

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.harness.results.terminal.totals import fault_lines, loss_lines, tolerated_lines


def test_losses_and_their_findings_are_counted_apart() -> None:
    records = Claim(ClaimKind.ACKNOWLEDGED_RECORDS)
    commits = Claim(ClaimKind.COMMITTED_OFFSETS)
    for claim in (records, records, commits):
        claim.count_loss("last-replica-standing")
    records.count_loss("weak-acks")
    stored = [Claim.from_json(claim.to_json()) for claim in (records, commits)]

    assert loss_lines(stored) == [
        "2 records, 1 commit: the last in-sync replica lost unsynced data",
        "1 record: the producer used acks=0 or acks=1",
    ]
    findings = {"last-replica-standing": 2, "lost-with-log": 5, "outside-the-core": 1}
    assert tolerated_lines(findings, stored) == ["8 findings: 7 about that loss, 1 because a fault kept a node down"]
    assert tolerated_lines({}, stored) == []


def test_each_fault_counts_for_one_family() -> None:
    injected = {"kill": 2, "power-loss": 1, "pause": 1, "isolate": 4, "clock-jump": 2}
    assert fault_lines(injected) == ["3 crashes, 1 pause, 4 partitions, 2 others"]
