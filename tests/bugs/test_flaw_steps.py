"""The steps of flaws for whole Kafka are shipped, and `bugs replay` plans their runs. No test here starts Kafka."""

import json
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.cli.commands.runs import run
from fencepost.harness.judging import confirmation
from fencepost.harness.options.planning import RunOptions
from fencepost.harness.spec.as_released import exact_release
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules import flaw_steps
from fencepost.harness.spec.schedules.flaw_steps import FLAW_STEPS, flaw_schedule
from fencepost.model.bugs.catalogue import all_entries


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


@pytest.fixture
def planned(monkeypatch: pytest.MonkeyPatch) -> list[RunSpec]:
    """The specs that the command would have run."""
    specs: list[RunSpec] = []

    def keep(options: RunOptions, *_: object, **__: object) -> int:
        specs.append(options.spec)
        return 1

    monkeypatch.setattr(run, "run_and_print", keep)
    return specs


def test_each_shipped_schedule_has_steps_and_an_entry() -> None:
    files = Path(flaw_steps.__file__).with_name("flaws").glob("*.json")
    assert {path.stem.upper() for path in files} <= FLAW_STEPS.keys() <= all_entries().keys()


def test_each_control_is_another_schedule() -> None:
    for flaw in (flaw for flaw, steps in FLAW_STEPS.items() if steps.control):
        assert json.loads(flaw_schedule(flaw, is_control=True)) != json.loads(flaw_schedule(flaw)), flaw


@pytest.mark.parametrize(
    ("arguments", "release"), [("gap-after-roll", "4.4.0"), ("ZK-UNSEEN-RESTART --real-kafka", "3.9.1")]
)
def test_replay_plans_the_steps_and_their_control_on_whole_kafka(
    fencepost: Command, planned: list[RunSpec], arguments: str, release: str
) -> None:
    assert [fencepost("bugs", "replay", *arguments.split(), *more)[0] for more in ((), ("--without",))] == [1, 1]
    steps, control = planned
    assert (steps.abilities.has_real_servers, exact_release(steps), steps.bugs) == (True, release, ())
    assert steps.faults != control.faults


def test_whole_kafka_follows_the_models_schedule_of_a_flaw_without_steps(
    fencepost: Command, planned: list[RunSpec], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(confirmation, "with_best_seed", lambda spec, _: (spec, None, []))
    assert fencepost("bugs", "replay", "KAFKA-20734", "--real-kafka")[0] == 1
    (spec,) = planned
    assert (spec.abilities.has_real_servers, spec.followed is not None) == (True, True)


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ("KAFKA-20734 --real-kafka --without", "to run the model's control"),
        ("GROUP-KEPT-CACHE --real-kafka", "no schedule for it; it is known from the source"),
        ("TXN-LOAD-WITHOUT-LOG", "real servers have shown it, but Fencepost has no schedule"),
        ("REFUSED-SNAPSHOT --without", "no control run"),
        ("GAP-AFTER-ROLL --kafka-code 4.4.0", "leave it out"),
    ],
)
def test_what_whole_kafka_cannot_replay_is_refused(
    fencepost: Command, planned: list[RunSpec], arguments: str, words: str
) -> None:
    code, _, err = fencepost("bugs", "replay", *arguments.split())
    assert (code, words in err, planned) == (254, True, [])


def test_show_names_the_command_for_whole_kafka(fencepost: Command) -> None:
    out = fencepost("bugs", "show", "GAP-AFTER-ROLL")[1]
    assert "fencepost bugs replay GAP-AFTER-ROLL --real-kafka" in out
    assert "no schedule" not in out
