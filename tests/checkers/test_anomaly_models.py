"""The registry of anomaly models, and the page that lists what they can report."""

import contextlib
import json
import re
from inspect import signature
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from suite.command_line import Command, in_process
from suite.examples_budget import examples
from suite.locations import ROOT
from written.client_history import ClientHistory

from docs.generate import anomalies as anomalies_page
from fencepost.checkers.anomalies.report import Anomaly, report
from fencepost.checkers.anomaly_models import ANOMALY_MODELS
from fencepost.checkers.core.decision import Evidence
from fencepost.histories.errors import HistoryError, InputError


def test_the_page_lists_exactly_the_anomalies_that_can_be_reported() -> None:
    page = anomalies_page.render()
    for name, model in ANOMALY_MODELS.items():
        section = page.split(f"\n## {name}\n")[1].split("\n## ")[0]
        variants = [
            base + variant
            for variant, bases in re.findall(r"^- `(-\w+)` variants: (.+)\.$", section, re.M)
            for base in bases.split(", ")
        ]
        assert sorted([*re.findall(r"\*\*(.+?)\*\*", section), *variants]) == sorted(model.kinds)
        assert sorted(re.findall(r"`--(?:option )?(\w+)`", section)) == sorted(model.options)


def test_a_report_counts_what_is_not_allowed() -> None:
    bad, permitted = Anomaly("G0", "a cycle", (1, 2)), Anomaly("G1a", "a read", (3,), {}, "it is harmless")
    enough, gap = Evidence({"reads": 1}), Evidence({"reads": 1}, gaps=["nothing to go by"])
    assert report([bad, permitted], evidence=enough).verdict == "invalid"
    assert report([bad, permitted], evidence=enough).kinds == ["G0"]
    assert report([permitted], evidence=enough).verdict == "valid"
    assert report([permitted], evidence=gap).verdict == report([], evidence=Evidence()).verdict == "unknown"
    assert report([bad], evidence=gap).verdict == "invalid"
    assert "allowed: it is harmless" in report([permitted], evidence=enough).words()


def test_words_show_the_first_cases_of_each_kind() -> None:
    many = report([Anomaly("G0", f"cycle {number}", (number,)) for number in range(8)], evidence=Evidence())
    assert "cycle 4" in many.words()
    assert "cycle 5" not in many.words()
    assert "G0: 3 more" in many.words()
    assert len(many.to_json()["anomalies"]) == 8


def test_every_command_of_the_how_to_names_a_model_and_its_options() -> None:
    page = (ROOT / "docs" / "histories" / "check.md").read_text(encoding="utf-8").split("\n## Transactions\n")[1]
    for model, option in re.findall(r"--model ([\w-]+)(?: --option (\S+))?", page):
        assert ANOMALY_MODELS[model].read_options([option] if option else []) is not None


JSON = st.recursive(
    st.none() | st.booleans() | st.integers(-2, 9) | st.sampled_from(["send", "poll", "append", "r", "w", "x", "7"]),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.sampled_from(["x", "keys", "7"]), inner, max_size=2),
    max_leaves=12,
)


@settings(max_examples=examples(400), deadline=None)
@given(
    st.sampled_from(["kafka", "list-append", "rw-register"]),
    st.sampled_from(["send", "poll", "txn", "assign"]),
    st.lists(st.tuples(st.sampled_from(["ok", "info", "fail"]), JSON, JSON), max_size=3),
    JSON,
)
def test_whatever_a_history_holds_it_is_checked_or_rejected(
    model: str, f: str, values: list[tuple[str, Any, Any]], extra: Any
) -> None:
    history = ClientHistory()
    for process, (type_, argument, result) in enumerate(values):
        history.run(process, f, argument, result, type_, **{"rebalance-log": extra})
    with contextlib.suppress(HistoryError):
        report = ANOMALY_MODELS[model].analyse(history.calls())
        assert json.loads(json.dumps(report.to_json()))["verdict"] == report.verdict
        assert report.words()


class TestOptions:
    def test_names_and_yes_or_no(self) -> None:
        given = ["consistency-models=serializable, PL-2", "linearizable_keys", "wfr_keys=no"]
        assert ANOMALY_MODELS["rw-register"].read_options(given) == {
            "consistency_models": ("serializable", "PL-2"),
            "linearizable_keys": True,
            "wfr_keys": False,
        }

    @pytest.mark.parametrize(
        ("text", "words"),
        [("speed=9", "must be one of consistency_models"), ("wfr_keys=maybe", "must be wfr_keys=yes")],
    )
    def test_others_are_refused(self, text: str, words: str) -> None:
        with pytest.raises(InputError, match=words):
            ANOMALY_MODELS["rw-register"].read_options([text])

    def test_every_option_is_one_of_the_analysis(self) -> None:
        for model in ANOMALY_MODELS.values():
            answers = model.functions and model.functions.negative_answers
            of_reading = {"negative_answers"} if answers and answers.is_register else set()
            assert set(model.options) | of_reading == set(signature(model.analyse).parameters) - {
                "calls",
                "budget",
                "engine",
            }


class TestCommandLine:
    @pytest.fixture
    def fencepost(self, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
        return in_process(monkeypatch, capsys)

    @pytest.fixture
    def write_skew(self, tmp_path: Path) -> Path:
        path = tmp_path / "skew.edn"
        path.write_text("""
            {:process 0 :type :invoke :f :txn :value [[:append :x 1] [:r :y nil]]}
            {:process 1 :type :invoke :f :txn :value [[:append :y 1] [:r :x nil]]}
            {:process 0 :type :ok :f :txn :value [[:append :x 1] [:r :y nil]]}
            {:process 1 :type :ok :f :txn :value [[:append :y 1] [:r :x []]]}
        """)
        return path

    def test_the_consistency_model_decides(self, fencepost: Command, write_skew: Path) -> None:
        arguments = ("check", write_skew, "--model", "list-append", "--json")
        code, out, _ = fencepost(*arguments)
        (violation,) = json.loads(out)["violations"]
        assert (code, violation["kind"]) == (1, "G2-item")
        code, out, _ = fencepost(*arguments, "--option", "consistency_models=snapshot-isolation")
        data = json.loads(out)
        assert (code, data["violations"], data["weakest_impossible"]) == (0, [], ["repeatable-read"])
        assert [anomaly["kind"] for anomaly in data["allowed"]] == ["G2-item"]

    @pytest.mark.parametrize(
        ("model", "option", "words"),
        [
            ("list-append", "consistency_models=eventual", "'eventual' is not a known consistency model"),
            ("kafka", "final_polls=never", "must be final_polls=yes"),
            ("mutex", "speed=9", "has no options"),
            ("register", "speed=9", "has only the option negative_answers"),
        ],
    )
    def test_bad_options_get_one_line(
        self, fencepost: Command, write_skew: Path, model: str, option: str, words: str
    ) -> None:
        code, out, err = fencepost("check", write_skew, "--model", model, "--option", option)
        assert (code, out) == (254, "")
        assert words in err
        assert len(err.splitlines()) == 1

    def test_a_history_of_another_kind_gets_one_line(self, fencepost: Command, write_skew: Path) -> None:
        code, _, err = fencepost("check", write_skew, "--model", "kafka")
        assert code == 254
        assert f"{write_skew} line 2, operation 0" in err

    def test_kafkas_log(self, fencepost: Command, tmp_path: Path) -> None:
        path = tmp_path / "log.jsonl"
        lines = [
            {"process": 0, "type": "invoke", "f": "send", "value": [["send", 7, 1], ["send", 7, 2]]},
            {"process": 0, "type": "ok", "f": "send", "value": [["send", 7, [0, 1]], ["send", 7, [1, 2]]]},
            {"process": 1, "type": "invoke", "f": "poll", "value": [["poll"]]},
            {"process": 1, "type": "ok", "f": "poll", "value": [["poll", {"7": [[1, 2]]}]]},
        ]
        path.write_text("".join(json.dumps(line) + "\n" for line in lines))
        code, out, _ = fencepost("check", path, "--model", "kafka", "--json")
        assert (code, json.loads(out)["counts"]) == (1, {"lost-write": 1, "unseen": 1})
