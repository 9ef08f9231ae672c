"""Each failing test keeps its run in a directory of its own, and its replay line leads there."""

import json
import re
import shlex
from pathlib import Path

import pytest
from suite.plugged_pytest import run_pytest
from suite.soak_cases import soak_after

from fencepost.harness.property.cluster.failed_runs import _name
from fencepost.histories.store import read_json

#: Tests with similar names. Each records its replay command and its cluster.
ALIKE = """\
import json
import pytest


def note(request, run):
    line = [request.node.nodeid, len(run.result.spec.workload), run.kept()]
    with (request.config.rootpath / "printed.jsonl").open("a") as file:
        file.write(json.dumps(line) + "\\n")


def writes(count):
    return [{"at_us": 1_500_000, "client": 0, "f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": -1,
             "idempotent": False}] * count


class TestOrders:
    @pytest.mark.fencepost(brokers=1, clients=1, duration="2s")
    def test_one(self, cluster, request):
        note(request, cluster.run([], writes(1)))

    @pytest.mark.fencepost(brokers=1, clients=1, duration="2s")
    def test_two(self, cluster, request):
        note(request, cluster.run([], writes(2)))


class TestPayments:
    @pytest.mark.fencepost(brokers=1, clients=1, duration="2s")
    def test_one(self, cluster, request, monkeypatch, tmp_path):
        monkeypatch.chdir(tmp_path)
        note(request, cluster.run([], writes(3)))


@pytest.mark.parametrize("topic", ["a/b", "a-b", "x" * 300])
@pytest.mark.fencepost(brokers=1, clients=1, duration="2s", seeds=[3])
def test_topics(cluster, request, topic):
    note(request, cluster.run([], writes(3 + len(topic))))


@pytest.mark.fencepost(brokers=1, clients=1, duration="2s")
def test_several_in_one(cluster, request):
    for count in (4, 5, 5):
        note(request, cluster.run([], writes(count)))
"""


@pytest.mark.parametrize("workers", soak_after(1, [[], ["-n", "2"]]), ids=["alone", "xdist"])
@pytest.mark.soak
def test_a_replay_line_replays_its_own_test(tmp_path: Path, workers: list[str]) -> None:
    if workers:
        pytest.importorskip("xdist")
    (tmp_path / "other").mkdir()
    (tmp_path / "other" / "test_kafka.py").write_text(ALIKE.partition("class TestPayments")[0])
    options = ("-q", "--import-mode=importlib")
    done = run_pytest(tmp_path, ALIKE, *options, *workers, "test_kafka.py", "other/test_kafka.py")
    assert done.returncode == 0, done.stdout
    if not workers:  # a second session replaces what the first one kept
        assert run_pytest(tmp_path, ALIKE, *options, "test_kafka.py::TestOrders::test_two").returncode == 0
    printed = [json.loads(line) for line in (tmp_path / "printed.jsonl").read_text().splitlines()]
    assert len(printed) == 11 + (not workers)
    for test, operations, line in printed:
        directory = tmp_path / shlex.split(line)[2]
        assert len(read_json(directory / "spec.json")["workload"]) == operations
        assert read_json(directory / "results.json")["test"].startswith(test)
    assert len(list((tmp_path / ".fencepost").iterdir())) == len({line for _, _, line in printed}) == 10


TWO_FAILURES = """\
import pytest
from hypothesis import example, given, settings, strategies as st


@pytest.mark.fencepost(brokers=1, clients=1, duration="2s")
@settings(max_examples=6, deadline=None, derandomize=True, database=None)
@given(number=st.integers(0, 3))
EXAMPLES
def test_both(cluster, number):
    operation = {"at_us": 1_500_000, "client": 0, "f": "fetch-offsets", "group": "g", "partitions": ["orders-0"]}
    if number % 2:
        raise ValueError(f"odd: {cluster.run([], [operation]).kept()}")
    raise KeyError(f"even: {cluster.run([], []).kept()}")
"""


@pytest.mark.parametrize("examples", ["", "@example(number=0)\n@example(number=1)\n"], ids=["drawn", "explicit"])
@pytest.mark.soak
def test_two_failures_of_one_test_are_kept_beside_each_other(tmp_path: Path, examples: str) -> None:
    done = run_pytest(tmp_path, TWO_FAILURES.replace("EXAMPLES\n", examples), "-q")
    assert done.returncode == 1, done.stdout
    printed = set(re.findall(r"Error: '?(odd|even): fencepost replay ([\w./-]+)", done.stdout))
    assert len(printed) == 2, done.stdout
    operations = {which: len(read_json(tmp_path / directory / "spec.json")["workload"]) for which, directory in printed}
    assert operations["odd"] == operations["even"] + 1


@pytest.mark.parametrize(
    ("test", "name"),
    [
        ("tests/test_orders.py::TestOrders::test_one[seed0]", "test_orders-TestOrders-test_one-seed0"),
        ("test_orders.py::test_one[../../etc-seed0] run 2", "test_orders-test_one-..-..-etc-seed0-run-2"),
        ("test_orders.py::test_\u00e4[seed0]", "test_orders-test_-seed0"),
        ("", "test"),
    ],
)
def test_a_directory_is_named_after_its_test(test: str, name: str) -> None:
    assert _name(test) == name
