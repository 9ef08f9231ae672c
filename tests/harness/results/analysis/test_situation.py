"""An explanation shows its subject just before the wrong decision, and what was in progress."""

import pytest
from suite.command_line import in_process

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction


@pytest.mark.parametrize(
    ("bug_id", "field", "words"),
    [
        ("KAFKA-7128", "state", "orders-0 on broker 3: follower in epoch 1, log end 4"),
        ("KAFKA-9254", "state", "settings of all brokers: log.retention.ms=500"),
        ("KAFKA-4682", "state", "group billing: generation 1 with member-"),
        ("KAFKA-5202", "state", "app: "),
        ("KIP-497", "in_progress", "had proposed the ISR"),
        ("ZK-LOST-SETTING", "in_progress", "invoked alter config"),
    ],
)
def test_it_names_what_makes_the_decision_wrong(bug_id, field, words):
    before = report_of(run(bug_reproduction(bug_id).run)).violations[0].to_data()["before"]
    assert words in "\n".join(before[field])


def test_the_first_screen_has_the_state_without_the_decisions_own_effect(monkeypatch, capsys, tmp_path):
    _, out, _ = in_process(monkeypatch, capsys)("bugs", "replay", "KAFKA-7128", "--store", tmp_path)
    assert "orders-0 on broker 1: leader in epoch 1, ISR [1], log end 5" in " ".join(out.split())
    assert "had proposed" not in out
