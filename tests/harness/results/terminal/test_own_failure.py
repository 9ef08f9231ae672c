"""A failure of the repaired model is Kafka's or Fencepost's only if the user has added nothing."""

import re
from pathlib import Path

import pytest
from mistakes.source_edits import Edit
from suite.command_line import in_process

from fencepost import RunSpec
from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.results.terminal.own_failure import is_all_generated

NOTE = "either a new flaw of Kafka or a mistake in Fencepost"
FORGETS_OFFSETS = Edit(
    "broker.groups.offsets:GroupOffsets.handle_offset_fetch", "offsets.get((request.group, wanted))", "None"
)


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({}, True),
        ({"draw_from": "kill"}, False),
        ({"workload_kind": "transactions"}, True),
        ({"bugs": ("KAFKA-18106",)}, False),
        ({"flaws": ()}, False),
        ({"faults": []}, False),
        ({"excuses": False}, False),
        ({"topic_config": {"min.insync.replicas": "1"}}, False),
    ],
)
def test_only_a_run_without_the_users_input_is_all_generated(changes, expected):
    spec = RunSpec(1, draws_cluster=True, **changes)
    assert is_all_generated(spec, cluster_under_test(spec)) is expected


def test_a_failure_of_the_repaired_model_names_the_file_to_send(tmp_path, monkeypatch, capsys):
    fencepost = in_process(monkeypatch, capsys)
    command = ("run", "--duration", "2s", "--store", str(tmp_path))
    with FORGETS_OFFSETS.applied():
        code, out, _ = fencepost(*command)
    assert (code, NOTE in " ".join(out.split())) == (1, True)
    assert Path(re.search(r"^  send +(.*)$", out, re.M)[1]).is_file()
    code, out, _ = fencepost("run", "--schedule", "zombie-controller", "--bug", "ZOMBIE-CTRL", "--store", str(tmp_path))
    assert (code, NOTE in " ".join(out.split())) == (1, False)


def test_a_crash_of_the_repaired_model_names_the_file_to_send(tmp_path, monkeypatch, capsys):
    with Edit("broker.groups.offsets:GroupOffsets.handle_offset_fetch", "", "raise KeyError(1)").applied():
        code, out, _ = in_process(monkeypatch, capsys)("run", "--duration", "2s", "--store", str(tmp_path))
    assert code not in (0, 1)
    assert NOTE in " ".join(out.split())
    assert Path(re.search(r"^  send +(.*)$", out, re.M)[1]).is_file()
