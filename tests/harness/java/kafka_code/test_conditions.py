"""What a patch needs for VALID, and which violations belong to its baseline. No JVM runs here."""

from collections import Counter
from dataclasses import replace

import pytest

from fencepost.checkers.core.claims import Checks, Claim, ClaimKind
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.plugin_claims import plugin_claims
from fencepost.checkers.core.series import Series
from fencepost.harness.java.kafka_code.findings import DifferentDecision
from fencepost.harness.judging.acceptance import KNOWN, acceptance_of
from fencepost.harness.judging.run import run
from fencepost.harness.results.analysis.baseline.inherited import inherited_subjects
from fencepost.harness.results.violations.reported import subjects_of
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.histories.header import Header


@pytest.fixture(scope="module")
def failure():
    return run(bug_reproduction("KIP-903").run)


def claims_of(must_differ, differences, has_run, is_one_of_many=False):
    lines = {"changed_lines": {"B.m:1": has_run}, "changed_classes": {"a.B": has_run}}
    header = Header(kafka_decisions=9, different_decisions=differences, is_one_of_many=is_one_of_many, **lines)
    header.must_differ = must_differ
    return plugin_claims(header, ())


@pytest.mark.parametrize(
    ("must_differ", "differences", "has_run", "missing"),
    [
        (True, 1, True, []),
        (True, 0, True, ["never decided differently"]),
        (True, 1, False, ["which never ran"]),
        (False, 0, True, []),
        (False, 0, False, ["which never ran"]),
        (False, 1, True, ["no refactoring"]),
        (None, 0, True, []),
    ],
)
def test_a_patch_needs_its_lines_and_a_difference_and_a_refactoring_none(must_differ, differences, has_run, missing):
    gaps = {gap.message for claim in claims_of(must_differ, differences, has_run) for gap in claim.gaps}
    assert len(gaps) == len(missing)
    assert all(words in gap for words, gap in zip(missing, gaps, strict=True))


@pytest.mark.parametrize(("reason", "verdict"), [(GapKind.ACCEPTED_FLAW, "valid"), (GapKind.NO_FAULT, "unknown")])
def test_an_accepted_run_counts_for_its_lines_and_its_other_checks(reason, verdict):
    rules = {"Broken": Checks(3, violated=1), "Other": Checks(5)}
    broken = Claim(ClaimKind.CONSUMER_GROUPS, rules=rules, refuted_by=Counter(["Broken"]))
    series = Series([GapKind.NO_FAULT])
    series.add("valid", (), [Claim(ClaimKind.RECOVERY, confirmed=1), *claims_of(True, 0, False, True)])
    series.add("unknown", [Gap(reason, "")], [broken, *claims_of(True, 1, True, True)])
    conclusion = series.conclude()
    counted = [list(claim.rules) for claim in conclusion.claims if claim.kind == broken.kind]
    assert (conclusion.verdict, counted) == (verdict, [["Broken", "Other"]] if verdict == "valid" else [])


def test_a_failure_whose_cause_is_open_makes_a_series_unknown():
    series = Series([])
    series.add("valid", (), [Claim(ClaimKind.RECOVERY, confirmed=1)])
    series.add("unknown", [Gap(GapKind.NOT_CHECKED, "open")], [Claim(ClaimKind.RECOVERY, refuted=1)])
    assert series.conclude().verdict == "unknown"


@pytest.mark.parametrize(
    ("accepted", "differences", "gap", "kind"),
    [
        ([KNOWN], 1, None, GapKind.ACCEPTED_FLAW),
        (["KAFKA-17754"], 1, None, None),
        ([KNOWN], 0, GapKind.NOT_CHECKED, GapKind.ACCEPTED_FLAW),
        ([KNOWN], 1, GapKind.NOT_CHECKED, GapKind.NOT_CHECKED),
        ([KNOWN], 0, GapKind.IDLE_WORKLOAD, GapKind.ACCEPTED_FLAW),
        ([KNOWN], 0, GapKind.CRASH, GapKind.CRASH),
    ],
)
def test_only_accept_known_covers_the_baselines_violations(failure, accepted, differences, gap, kind):
    header = failure.header.updated(Header(kafka_code={}, different_decisions=differences))
    gaps = [Gap(gap, "")] if gap else []
    result = replace(failure, header=header, gaps=gaps, inherited=set(subjects_of(failure.results)))
    assert [gap.kind for gap in acceptance_of(result, accepted)[-1:]] == ([kind] if kind else [])
    assert not acceptance_of(replace(result, inherited=set()), accepted)


def test_whole_kafka_accepts_no_violation_that_a_checker_has_not_kept(failure):
    flaws = dict.fromkeys(subjects_of(failure.results), ("ELR-CLEARED",))
    result = replace(failure, spec=failure.spec.on_whole_kafka("4.4.0"), gaps=[], flaws_by_subject=flaws)
    assert not acceptance_of(result, ["RAFT-UNSYNCED-START"])
    assert acceptance_of(result, ["ELR-CLEARED"])[-1].kind is GapKind.ACCEPTED_FLAW
    failed = next(one for one in result.results if one.violations)
    cut = [replace(failed, claims=failed.claims * 2)]  # counts each violation twice
    assert not acceptance_of(replace(result, results=cut), ["ELR-CLEARED"])


def test_a_violation_is_the_baselines_only_before_the_first_difference_and_on_the_same_object(failure):
    result = failure
    own = set(subjects_of(result.results))

    def inherited(difference_us, usual):
        first = None if difference_us is None else DifferentDecision(difference_us, 1, "", [], [])
        return inherited_subjects(result.results, result.events, first, usual)

    after_us = result.events[-1].time_us + 1
    assert inherited(None, own) == inherited(after_us, own) == own != set()
    assert inherited(0, own) == inherited(after_us, {(rule, "other") for rule, _ in own}) == set()
