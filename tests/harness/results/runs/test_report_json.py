import json
from dataclasses import replace

import pytest

from fencepost import run
from fencepost.checkers.core.outcomes import Outcome, OutcomeCount
from fencepost.harness.results.runs.application_facts import ApplicationFacts, Durations
from fencepost.harness.results.runs.report import StoredAt
from fencepost.harness.results.runs.report_json import report_from_data, report_to_data
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction


def as_json(report):
    return json.loads(json.dumps(report_to_data(report)))


@pytest.fixture(scope="module")
def stored():
    facts = ApplicationFacts(
        notes=["a note"],
        outcomes=[OutcomeCount("", "a:b", Outcome.DROPPED, "", 2, 0)],
        skip_waits=Durations(9, 3, 1, None),
    )
    report = report_of(run(bug_reproduction("ZOMBIE-CTRL").run))
    return as_json(replace(report, application=facts, stored_at=StoredAt("store/run"), further_json={"later": [1]}))


def test_a_loaded_report_is_written_as_it_was_stored(stored):
    assert stored["violations"]
    assert stored["away"]
    assert as_json(report_from_data(stored, "results.json")) == stored


@pytest.mark.parametrize("damage", [None, 7, "text", [7], {"x": 7}])
def test_a_malformed_description_is_left_out_but_the_violations_stay(stored, damage):
    for key in stored.keys() - {"verdict", "violations", "plugins"}:
        report = report_from_data({**stored, key: damage}, "results.json")
        assert (report.verdict, report.violations[0].rule) == ("invalid", "EpochFencing"), key
        assert report_to_data(report)["verdict"] == "invalid"


@pytest.mark.parametrize("verdict", [None, "VALID", "ok", True, ["valid"]])
def test_only_the_word_valid_is_loaded_as_valid(verdict):
    assert report_from_data({"verdict": verdict}, "results.json").verdict == "unknown"
    assert report_from_data({"verdict": "valid"}, "results.json").verdict == "valid"


def test_the_servers_of_a_real_run_are_written_as_they_were_stored(stored):
    real = stored | {"judged": {"release": "4.1.0", "times_divided_by": 1}}
    named = real | {"judged": real["judged"] | {"engine": "real servers in real time"}}
    assert as_json(report_from_data(real, "results.json")) == named


def test_the_generated_settings_of_a_damaged_report_are_texts_or_left_out(stored):
    def cluster_with(drawn):
        return report_from_data(stored | {"judged": stored["judged"] | {"drawn": drawn}}, "results.json").run.cluster

    assert cluster_with([7]).drawn == ("7",)
    assert cluster_with(7) is None
