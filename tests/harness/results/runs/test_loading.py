"""Every reader of a stored run gets its verdict from the loader, which notices damage."""

import json
import re
import shutil

import pytest

from fencepost.checkers.core.claims import INVARIANTS
from fencepost.harness.judging.replay import replay
from fencepost.harness.judging.run import run
from fencepost.harness.results.report.store_server import store_page
from fencepost.harness.results.report.writing import report_page, stored_run
from fencepost.harness.results.runs.loading import load_run
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.results.terminal.guarantees import invariant_lines
from fencepost.harness.spec.run_spec import RunSpec


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    store = tmp_path_factory.mktemp("store")
    return [store_run(run(RunSpec(seed, duration_us=2_000_000, faults=[])), store) for seed in (1, 2)]


DAMAGE = {
    "truncated": lambda lines, _: lines[:900],
    "event deleted": lambda lines, _: lines[:900] + lines[901:],
    "event edited": lambda lines, _: [line.replace('"acks":-1', '"acks":1') for line in lines],
    "header edited": lambda lines, _: [lines[0].replace('"profile":"campaign",', ""), *lines[1:]],
    "swapped": lambda _, other: other,
}


def verdicts(directory):
    pages = report_page(stored_run(directory)), store_page(directory.parent, {"run": directory})
    shown = [re.search(r'"verdict": ?"(\w+)"', page)[1] for page in pages]
    return {load_run(directory).verdict, replay(directory).run_verdict, *shown}


def test_an_intact_run_is_valid_for_every_reader(stored):
    assert verdicts(stored[0]) == {"valid"}


@pytest.mark.parametrize("damage", DAMAGE)
def test_a_damaged_history_is_unknown_for_every_reader(stored, damage, tmp_path):
    directory = shutil.copytree(stored[0], tmp_path / "run")
    histories = [(path / "history.jsonl").read_text().splitlines(keepends=True) for path in stored]
    (directory / "history.jsonl").write_text("".join(DAMAGE[damage](*histories)))
    assert verdicts(directory) == {"unknown"}


def test_the_stored_word_does_not_overrule_the_stored_claims(stored, tmp_path):
    path = shutil.copytree(stored[0], tmp_path / "run") / "results.json"
    results = json.loads(path.read_text())
    results["claims"][0]["violations"] = 1
    path.write_text(json.dumps(results))
    assert load_run(path.parent).verdict == "invalid"


def test_a_run_without_operations_lists_every_invariant():
    claims = run(RunSpec(1, duration_us=1_000_000, faults=[], workload=[])).claims
    untried, *others = invariant_lines(claims)
    assert untried.startswith("not tried: single controller")
    assert "committed offsets, acknowledged records" in untried
    assert all(kind.words in " ".join([untried, *others]) for kind in INVARIANTS)
