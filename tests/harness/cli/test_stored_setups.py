"""`real` and `exec` start from the stored run that --schedule names."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import in_process

from fencepost.harness.cli.commands.application.command import exec_command
from fencepost.harness.cli.commands.application.options import ExecOptions
from fencepost.harness.cli.commands.application.stored_cluster import with_stored_cluster
from fencepost.harness.cli.commands.real.kafka import kafka
from fencepost.harness.spec.live_defaults import live_defaults
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.histories.errors import InputError
from fencepost.model.configuration.releases import FOR_REAL_CLIENTS
from fencepost.model.configuration.shape import Shape

UNCLEAN = "unclean.leader.election.enable"


def real_options(folder: Path, setup: dict[str, Any], *typed: str) -> dict[str, Any]:
    (folder / "spec.json").write_text(json.dumps(RealRunSpec("kafka", "kraft", "", 1, 1, [], setup).to_data()))
    return kafka.make_context("kafka", ["--schedule", str(folder), *typed]).params


def test_a_real_run_keeps_the_options_that_are_not_typed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    setup = {"brokers": 4, "combined": True, "rate": 5, "broker_property": [f"{UNCLEAN}=true", "a=1"]}
    options = real_options(tmp_path, setup, "--rate=7", "--broker-property=a=2", "--brokers=4")
    assert [options[name] for name in setup] == [4, True, 7, (f"{UNCLEAN}=true", "a=2")]
    assert capsys.readouterr().err.endswith("which had --rate 5, --broker-property a=1\n")


@pytest.mark.parametrize(
    "setup",
    [{"kafka_home": "tree"}, {"bootstrap_server": "localhost:9"}, {"producer_property": ["ssl.key.password=[hidden]"]}],
)
def test_a_stored_run_gives_no_program_address_or_secret(tmp_path: Path, setup: dict[str, Any]) -> None:
    with pytest.raises(InputError, match="type that option"):
        real_options(tmp_path, setup)


def test_a_typed_release_replaces_a_stored_cluster_with_its_commands(tmp_path: Path) -> None:
    options = real_options(tmp_path, {"bootstrap_server": "localhost:9", "kill": "true"}, "--kafka-version=4.2.0")
    assert (options["bootstrap_server"], options["kill"]) == (None, None)


def test_real_brokers_do_not_drop_the_settings_of_a_simulation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    spec = RunSpec(1, "zk", properties={UNCLEAN: "true"}, sources={UNCLEAN: "a file"}, faults=[], workload=[])
    (tmp_path / "spec.json").write_text(json.dumps(spec.to_data()))
    code, _, error = in_process(monkeypatch, capsys)("real", "kafka", "--schedule", tmp_path, "--rate=5")
    assert (code, error.endswith(f"--broker-property {UNCLEAN}=true\n")) == (254, True)


def test_an_application_keeps_the_stored_cluster(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    properties = live_defaults("kraft", 3) | {UNCLEAN: "true", "min.insync.replicas": "1"}
    spec = RunSpec(1, shape=Shape(brokers=4), properties=properties, bugs=("KAFKA-1211",), faults=[], workload=[])
    (tmp_path / "spec.json").write_text(json.dumps(spec.with_release("4.2").to_data()))
    words = ["--schedule", str(tmp_path), "--broker-property=min.insync.replicas=2", "app"]
    typed = ExecOptions.of(exec_command.make_context("exec", words).params)
    options = with_stored_cluster(typed)
    assert (options.brokers, options.bugs, options.kafka_version) == (4, ("KAFKA-1211",), "4.2")
    assert options.broker_property == (f"{UNCLEAN}=true", "min.insync.replicas=2")
    assert capsys.readouterr().err.endswith("which had min.insync.replicas=1\n")
    with pytest.raises(InputError, match="give it alone"):
        with_stored_cluster(replace(typed, schedule=(*typed.schedule, "lost-ack")))


def application_options(folder: Path, spec: RunSpec, *words: str) -> ExecOptions:
    (folder / "spec.json").write_text(json.dumps(replace(spec, faults=[]).to_data()))
    parsed = exec_command.make_context("exec", ["--schedule", str(folder), *words, "app"])
    return with_stored_cluster(ExecOptions.of(parsed.params))


def test_an_application_keeps_the_settings_of_topics(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    spec = RunSpec(1, topic_config={"min.insync.replicas": "1", "retention.ms": "9"}, flaws=("KAFKA-1211",))
    options = application_options(tmp_path, spec, "--topic=orders", "--topic-config=retention.ms=7")
    assert options.topic_config == ("min.insync.replicas=1", "retention.ms=7")
    assert capsys.readouterr().err.endswith("which had retention.ms=9, its release's flaws\n")
    with pytest.raises(InputError, match="name yours with --topic"):
        application_options(tmp_path, spec)


@pytest.mark.parametrize(
    "spec", [RunSpec(1, excuses=False), RunSpec(1, shape=Shape(controllers=5)), RunSpec(1).with_release("3.9")]
)
def test_a_second_schedule_drops_no_part_of_a_stored_cluster(tmp_path: Path, spec: RunSpec) -> None:
    with pytest.raises(InputError, match="give it alone"):
        application_options(tmp_path, spec, "--schedule=lost-ack")
    usual = RunSpec(1).with_release(FOR_REAL_CLIENTS["kraft"].name)
    assert len(application_options(tmp_path, usual, "--schedule=lost-ack").schedule) == 2


@pytest.mark.parametrize("text", ['{"faults": [], "faults": []}', '[{"kind": "kill", "at": "1s", "at": "2s"}]'])
def test_a_key_that_a_schedule_has_twice_is_refused(
    text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "twice.json").write_text(text)
    code, _, error = in_process(monkeypatch, capsys)("run", "--schedule", tmp_path / "twice.json")
    assert (code, "twice; give it once" in error) == (254, True)
