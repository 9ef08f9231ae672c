"""The default answer: what it begins with, and that it fits one screen."""

from itertools import cycle, product
from pathlib import Path

import pytest
from advising.advice_clusters import Advise, cluster

from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.core.verdict import INVALID
from fencepost.harness.spec.release_defaults import release_of
from fencepost.harness.tools.advice.answer.screen import MOST_LINES, WIDTH, Surroundings, screen
from fencepost.harness.tools.advice.answer.summary import Summary
from fencepost.harness.tools.advice.assessing.assessment import Advice, Assessment, AssessmentOptions
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.results.outcome import PERMANENT_US, UNTIL_REPAIRED_US, DataLoss, FailureOutcome
from fencepost.harness.tools.advice.results.rows import ROWS
from fencepost.harness.tools.advice.results.table import RowResult


@pytest.mark.parametrize(
    ("replicas", "minimum", "headline", "change"),
    [
        ("1", "1", "Change needed: one ordinary failure", "  1. Set default.replication.factor=3 on all nodes (is 1)"),
        ("3", "1", "Change needed: one failure loses data whenever", "  1. Set min.insync.replicas=2 (is 1)"),
        ("3", "2", "No change needed: only a rare combination", "  optional: "),
        ("3", "3", "Change needed: writes stop", "  1. Set min.insync.replicas=2 (is 3)"),
    ],
)
def test_it_begins_with_what_to_do(advise: Advise, replicas: str, minimum: str, headline: str, change: str) -> None:
    _, printed, error = advise(
        "broker,disk,disk-several-down",
        "--must-survive",
        "broker",
        changes=True,
        default_replication_factor=replicas,
        min_insync_replicas=minimum,
    )
    first, second, *_ = printed.splitlines()
    assert (first[: len(headline)], second[: len(change)], error) == (headline, change, "")
    assert printed.index("Gates PASSED") < printed.index("data  writes")


def test_a_setting_without_effect_comes_before_other_changes(advise: Advise) -> None:
    printed = advise("disk", changes=True, default_replication_factor="1", replication_factor="3")[1]
    assert "brokers ignore this name; theirs is default.replication.factor. 2. Set" in " ".join(printed.split())


@pytest.mark.parametrize("kinds", [1, 2, 3, 5, 8, 12, 25])
def test_any_answer_fits_one_screen(kinds: int) -> None:
    outcomes = [
        FailureOutcome(
            Evidence({"records": 1}, gaps=gaps),
            records,
            offsets,
            writes_us=writes_us,
            groups_us=UNTIL_REPAIRED_US,
            faults=("power-loss", "kill") * (place == 0),
        )
        for place, (writes_us, (records, offsets, gaps)) in enumerate(
            product(
                (1, UNTIL_REPAIRED_US, PERMANENT_US, None),
                (
                    (DataLoss.NO_COPY, None, []),
                    (DataLoss.KEPT, DataLoss.NO_COPY, []),
                    (DataLoss.KEPT, None, []),
                    (DataLoss.KEPT, None, ["a long reason " * 30]),
                ),
            )
        )
    ]
    table = {name: RowResult((one,)) for name, one in zip(ROWS, cycle(outcomes[:kinds]), strict=False)}
    groups = [Assessment(AdviceSubject(cluster(), tuple(f"{'topic' * 40}{one}" for one in range(9))), table)] * 3
    plan = AssessmentOptions(range(1), 1, Path(), must_survive=tuple(ROWS), must_stay_writable=tuple(ROWS)[:-1])
    summary = Summary(
        "one-failure", INVALID, "Change needed.", ("a long change " * 40,) * 9, (), warnings=("a warning " * 30,) * 2
    )
    lines = [
        line.text
        for line in screen(
            Advice(plan, release_of("kraft", None, None), groups),
            summary,
            Surroundings("a cluster", ["a note " * 50] * 9, None, 10),
        )
    ]
    assert len(lines) <= MOST_LINES
    assert max(map(len, lines)) <= WIDTH
    assert (lines[1][:11], "more changes" in lines[-1]) == ("  1. a long", True)


def test_a_first_line_that_asks_for_no_change_explains_exit_code_1(advise: Advise) -> None:
    rows = "power,disk,power-everywhere"
    code, printed, _ = advise(rows)
    first = printed.splitlines()[0]
    assert (code, first.startswith("No change needed")) == (1, True)
    assert "still lost if all brokers lose power at once" in " ".join(printed.split())
    assert advise(rows, *first.split()[-2:])[0] == 0


def test_a_first_line_that_asks_for_a_change_explains_exit_code_0(advise: Advise) -> None:
    code, printed, _ = advise("broker,disk", "--must-survive", "broker", default_replication_factor="1")
    assert (code, printed.splitlines()[0].endswith("The gates pass.")) == (0, True)


@pytest.mark.parametrize(
    ("release", "replicas", "warns"), [("4.4", "1", True), ("4.4", "3", True), ("4.2", "3", False), ("3.9", "1", False)]
)
def test_it_warns_of_eligible_replicas_that_are_removed(
    advise: Advise, release: str, replicas: str, warns: bool
) -> None:
    printed = advise("broker", "--kafka-version", release, default_replication_factor=replicas)[1]
    assert ("ELR-REMOVED-REPLICA" in printed) == warns


def screen_with(summary: Summary, replay: str | None = None) -> list[str]:
    table = dict.fromkeys(ROWS, RowResult((FailureOutcome(Evidence({"records": 1})),)))
    advice = Advice(
        AssessmentOptions(range(1), 1, Path()),
        release_of("kraft", None, None),
        [Assessment(AdviceSubject(cluster()), table)],
    )
    return [line.text for line in screen(advice, summary, Surroundings("a cluster", [], replay, 10))]


def test_a_full_screen_drops_reasons_before_changes() -> None:
    summary = Summary("none", INVALID, "Change needed.", ("a long change " * 20,) * 9, (), in_brief=("short",) * 9)
    assert "  9. short." in screen_with(summary)


def test_a_full_screen_drops_the_legend_before_the_command_that_replays_a_loss() -> None:
    summaries = [Summary("none", INVALID, "Change needed.", ("a change",) * changes, ()) for changes in range(1, 20)]
    screens = [" ".join(screen_with(summary, "a command")) for summary in summaries]
    shown = {("A row names" in text, "replay a loss" in text) for text in screens}
    assert shown - {(False, False)} == {(True, True), (False, True)}


def test_hundreds_of_long_names_leave_room_for_the_reasons(advise: Advise, tmp_path: Path) -> None:
    line = "Topic: {}{}\tPartitionCount: 1\tReplicationFactor: 1\tConfigs: flush.ms={}\n"
    path = tmp_path / "topics.txt"
    path.write_text("".join(line.format("cluster-logs." * 9, number, 9000 + number % 2) for number in range(400)))
    printed = " ".join(advise("disk", "--cluster-file", path, changes=True)[1].split())
    assert all(words in printed for words in ("and 399 more (is 1)", "no loss if one broker", "data writes"))
