"""`fencepost compare`: how the figures grow with the partitions, and that they depend only on the seed."""

import json
import re
from functools import cache

import pytest
from compare_table import rows
from suite.command_line import in_process
from suite.locations import ROOT
from suite.soak_cases import soak_after

from fencepost.harness.runtime.forking import run_in_fork
from fencepost.harness.tools.advice.compare.benchmark import Benchmark
from fencepost.harness.tools.advice.compare.comparison import (
    ClusterComparison,
    ComparisonConfig,
    Measured,
    WorkItem,
    measure,
)
from fencepost.harness.tools.advice.compare.measurements import MEASUREMENTS, failover
from fencepost.harness.tools.advice.compare.published import CLAIMS, extrapolated_us, growth_us
from fencepost.harness.tools.advice.compare.tables import growth_lines
from fencepost.histories.errors import FencepostError, InputError
from fencepost.histories.text.durations import SECOND_US
from fencepost.model.protocol.data import ProduceRequest

PAGE = ROOT / "docs" / "reference" / "figures.md"
FEW, MANY = 100, 1_000
MODES = ("zk", "kraft")


@pytest.fixture
def fencepost(monkeypatch, capsys):
    return in_process(monkeypatch, capsys)


@cache
def measured(mode, partitions):
    """Measurement -> figures, from one repetition of each."""
    return {each.what: each.figures_us for each in measure(WorkItem(mode, partitions, tuple(MEASUREMENTS), 0))}


def growth(what, figure, since):
    """Mode -> how many times as long it takes with ten times the partitions, counted from `since`."""
    times = {}
    for mode in MODES:
        few, many = (measured(mode, partitions)[what] for partitions in (FEW, MANY))
        times[mode] = (many[figure] - many.get(since, 0)) / (few[figure] - few.get(since, 0))
    return times


@pytest.mark.parametrize("figure", ["first_change", "last_writable"])
@pytest.mark.soak
def test_failover_time_is_linear_with_zookeeper_and_flat_with_kraft(figure):
    times = growth("failover", figure, "elected")
    assert 5 < times["zk"] < 12
    assert times["kraft"] < 1.2


@pytest.mark.soak
def test_recovery_from_a_crash_is_linear_with_zookeeper_and_nearly_flat_with_kraft():
    times = growth("broker-crash", "recovered", "detected")
    assert 5 < times["zk"] < 12
    assert times["kraft"] < 1.2


@pytest.mark.soak
def test_controlled_shutdown_is_linear_with_zookeeper_and_bound_to_heartbeats_with_kraft():
    times = growth("controlled-shutdown", "ended", None)
    assert 5 < times["zk"] < 12
    assert times["kraft"] < 1.2


@pytest.mark.soak
def test_a_topic_takes_longer_to_create_with_zookeeper_the_more_topics_there_are():
    few, many = (
        {mode: measured(mode, partitions)["topic-create"]["create"] for mode in MODES} for partitions in (10, MANY)
    )
    # The random placement of the new replicas costs as much as a few hundred names.
    (large,) = measure(WorkItem("zk", 10 * MANY, ("topic-create",), 0))
    assert large.figures_us["create"] - few["zk"] > 750, "a thousand names more in each list of topics"
    assert many["kraft"] == pytest.approx(few["kraft"], rel=0.02)


@pytest.mark.parametrize("mode", ["zk", "kraft"])
def test_a_partition_reported_as_writable_accepts_writes(mode):
    benchmark = Benchmark(mode, 20, 0)
    benchmark.start_and_settle()
    (controller,) = benchmark.controllers()
    orphans = benchmark.led_by(controller)
    assert len(orphans) == 4
    failover(benchmark)
    for name in orphans:
        topic, _, index = name.rpartition("-")
        (leader,) = benchmark.cluster.leaders_of(name)
        answers = []
        request = ProduceRequest(topic, int(index), ("a",), -1, SECOND_US)
        benchmark.probe.request(leader, "probe", request, SECOND_US, answers.append)
        benchmark.sleep(SECOND_US)
        assert (leader != controller, answers[0].error) == (True, None)


def test_the_same_seed_gives_the_same_figures_whatever_else_is_measured():
    alone = measure(WorkItem("zk", 20, ("broker-crash",), 3))
    together = measure(WorkItem("zk", 20, ("failover", "broker-crash", "controlled-shutdown"), 3))
    assert alone == [each for each in together if each.what == "broker-crash"]
    assert measure(WorkItem("zk", 20, ("broker-crash",), 4)) != alone


@pytest.mark.soak
def test_the_documented_results_are_what_compare_measures():
    lines = PAGE.read_text(encoding="utf-8").partition("## ZooKeeper and KRaft")[2].partition("\n## ")[0]
    table = [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines.splitlines() if line.startswith("|")]
    head, body = table[0], table[2:]
    counts = (10, 1_000)
    columns = [head.index(f"{count:,}") for count in counts]
    figures = {
        (what, mode, count): of_one
        for count in counts
        for mode in MODES
        for what, of_one in measured(mode, count).items()
    }
    shown = [[row[0], *(row[column] for column in columns)] for row in body]
    assert shown == list(rows(figures, counts)), "tests/support/compare_table.py says how the table is made"


# --- growth and extrapolation -----------------------------------------------------------------------------------------


def comparison_of(*recovered_us):
    """A comparison of one measurement, with each of (partitions, ZooKeeper, KRaft) recovered after a second."""
    config = ComparisonConfig(tuple(count for count, _, _ in recovered_us), ("broker-crash",), 0, 1)
    return ClusterComparison(
        config,
        [
            Measured("broker-crash", mode, count, ({"detected": SECOND_US, "recovered": SECOND_US + after_us},))
            for count, *after in recovered_us
            for mode, after_us in zip(("zk", "kraft"), after, strict=True)
        ],
    )


def test_growth_counts_from_detection_and_ignores_noise():
    comparison = comparison_of((10, 1_000, 500_000), (1_010, 101_000, 510_000))
    assert growth_us(comparison, "broker-crash", "zk", "recovered", "detected") == 100
    (line,) = growth_lines(comparison, "broker-crash")
    assert line.endswith("writable again: ZooKeeper +100.0 ms, KRaft no measurable change")
    assert growth_lines(comparison_of((10, 1_000, 2_000)), "broker-crash") == []


def test_extrapolation_is_limited():
    comparison = comparison_of((10, 1_000, 500_000), (1_010, 101_000, 510_000))
    assert extrapolated_us(comparison, "broker-crash", "zk", "recovered", "detected", 20_010) == SECOND_US + 2_001_000
    assert extrapolated_us(comparison, "broker-crash", "zk", "recovered", "detected", 20_210) is None
    claims = [claim.here(comparison) for claim in CLAIMS if claim.what == "broker-crash"]
    assert claims == [None]
    (far,) = (claim for claim in CLAIMS if claim.what == "broker-crash")
    assert "times as long" in far.here(comparison_of((10, 1_000, 500_000), (100_000, 9_000_000, 900_000)))


# --- the command ------------------------------------------------------------------------------------------------------


def test_a_fork_returns_its_value_without_side_effects():
    seen = []
    assert run_in_fork(lambda: (seen.append(1), len(seen))[1]) == 1
    assert seen == []


def test_a_fork_reports_errors_and_its_own_death(capfd):
    def refuse():
        raise InputError("no")

    with pytest.raises(InputError, match="no"):
        run_in_fork(refuse)
    with pytest.raises(FencepostError, match="exited with 1"):
        run_in_fork(lambda: 1 // 0)
    assert "ZeroDivisionError" in capfd.readouterr().err


@pytest.mark.soak
def test_json_is_one_object_with_all_that_was_asked_for(fencepost):
    code, out, _ = fencepost(
        "compare", "--partitions", "20,10,20", "--what", "topic-create,failover", "--jobs", 1, "--json"
    )
    data = json.loads(out)
    assert code == 0
    assert (data["partitions"], data["what"]) == ([10, 20], ["failover", "topic-create"])
    assert [(each["what"], each["mode"], each["partitions"]) for each in data["measured"]] == [
        (what, mode, count) for what in data["what"] for mode in ("zk", "kraft") for count in (10, 20)
    ]
    assert {each["what"] for each in data["published"]} == {"failover", "topic-create"}
    assert all(each["value"] and each["source"] for each in data["assumed"])


def test_text_shows_results_assumptions_and_published_figures(fencepost):
    code, out, _ = fencepost("compare", "--partitions", "10", "--what", "controlled-shutdown", "--jobs", 1)
    assert code == 0
    assert re.search(r"^ +10  ZooKeeper( +[\d.]+ m?s){2}$", out, re.MULTILINE)
    for words in ("assumed", "published:", "session 18,000 ms", "█"):
        assert words in out


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("--partitions", "0"), "from 1 to 1000000"),
        (("--partitions", "10,x"), "'x'"),
        (("--partitions", "1000001"), "from 1 to 1000000"),
        (("--partitions", ""), "from 1 to 1000000"),
        (("--what", "failover,nothing"), "'nothing': must be one of failover, topic-create"),
        (("--jobs", "0"), "jobs"),
        (("--plot", "figure.doc"), ".png or .svg"),
        (("--plot", "/nowhere/at/all/figure.png"), "the directory does not exist"),
    ],
)
def test_bad_arguments_are_one_line(fencepost, arguments, words):
    code, out, err = fencepost("compare", *arguments)
    assert (code, out, err.count("\n")) == (254, "", 1)
    assert words in err


def test_without_matplotlib_a_plot_is_refused_before_anything_is_measured(fencepost, monkeypatch, tmp_path):
    monkeypatch.setattr("fencepost.harness.tools.advice.compare.plot.find_spec", lambda name: None)
    code, out, err = fencepost("compare", "--plot", tmp_path / "figure.png")
    assert (code, out) == (254, "")
    assert " 'matplotlib>=" in err


@pytest.mark.parametrize("suffix", soak_after(1, ["png", "svg"]))
def test_the_plot_is_drawn(fencepost, tmp_path, suffix):
    pytest.importorskip("matplotlib")
    figure = tmp_path / f"figure.{suffix}"
    code, _, _ = fencepost("compare", "--partitions", "5,10", "--what", "broker-crash", "--jobs", 1, "--plot", figure)
    assert code == 0
    assert figure.stat().st_size > 1_000
