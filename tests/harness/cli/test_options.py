"""An option that several commands take is declared once, and a schedule's fields are used or refused."""

import json
from collections.abc import Iterator
from dataclasses import FrozenInstanceError
from operator import attrgetter
from pathlib import Path
from typing import get_type_hints
from unittest import mock

import click
import pytest
from suite.command_line import Command, in_process, spec_of

from fencepost.harness.cli.commands.real import command as real
from fencepost.harness.cli.commands.real.kafka import kafka
from fencepost.harness.cli.commands.real.servers import class_path_for
from fencepost.harness.cli.entry import cli
from fencepost.harness.options.given import ClusterOptions
from fencepost.harness.spec.schedules.schedule_file import examples, given_schedule
from fencepost.harness.tools.real_time.run.lifecycle import requested
from fencepost.histories.errors import InputError

SHARED = [
    "--mode",
    "--brokers",
    "--controllers",
    "--zookeepers",
    "--combined",
    "--cluster-file",
    "--server-properties",
    "--env-file",
    "--broker-property",
    "--topic-config",
    "--schedule",
    "--duration",
    "--strict",
    "--store",
    "--junit",
    "--verbose",
    "--json",
]


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capfd)


@pytest.fixture
def own_file(tmp_path: Path) -> Path:
    """A copy of an example with a workload and a duration of 11 s."""
    path = tmp_path / "mine.json"
    path.write_text(examples()["kip-101"].read_text())
    return path


@pytest.mark.parametrize("flag", SHARED)
def test_every_way_to_run_has_the_option_with_one_meaning(flag: str) -> None:
    commands = [*(cli.commands[name] for name in ("run", "campaign", "exec")), kafka]
    helps = [option.help for command in commands for option in command.params if flag in option.opts]
    assert len(helps) == len(commands)
    assert len({text[:30] for text in helps if flag != "--brokers"}) <= 1


def test_a_broker_property_wins_over_the_file(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("min.insync.replicas=2\ndefault.replication.factor=3\n")
    spec = spec_of("--server-properties", file, "--broker-property", "min.insync.replicas=1").spec
    assert (spec.properties["min.insync.replicas"], spec.sources["min.insync.replicas"]) == ("1", "--broker-property")
    assert not spec_of("--broker-property", "min.insync.replicas=1").spec.draws_cluster


@pytest.mark.parametrize("setting", ["min.insync.replica=1", "min.insync.replicas=two", "node.id=4", "x"])
def test_a_broker_property_without_effect_is_refused(setting: str) -> None:
    with pytest.raises(InputError):
        spec_of("--broker-property", setting)


@pytest.mark.parametrize("option", [(), ("--brokers", 4), ("--clients", 2), ("--duration", "20s")])
def test_the_workload_of_a_file_is_run_with_any_seed_and_cluster(own_file: Path, option: tuple[object, ...]) -> None:
    spec = spec_of("--schedule", own_file, *option, has_seed=True).spec
    assert (len(spec.workload), spec.duration_us) == (22, 20_000_000 if "--duration" in option else 11_000_000)


def test_a_seed_does_not_hide_the_loss_that_a_file_shows(fencepost: Command, own_file: Path) -> None:
    assert fencepost("run", "--schedule", own_file, "--bug", "KAFKA-1211", "--seed", 1)[0] == 1


def test_a_workload_that_would_not_be_run_is_refused(fencepost: Command, own_file: Path) -> None:
    for command in (("run", "--workload", "plain"), ("cluster",)):
        code, _, err = fencepost(*command, "--schedule", own_file)
        assert (code, "take out workload" in err) == (254, True)
    with pytest.raises(InputError, match="take out workload"):
        requested(given_schedule(own_file), None, None)


def test_exec_takes_an_example_with_its_mode(fencepost: Command) -> None:
    _, out, _ = fencepost("exec", "--json", "--schedule", "forgotten-disk-error", "--zookeepers", 5, "--strict", "true")
    spec = json.loads((Path(json.loads(out)["run_directory"]) / "spec.json").read_text())
    assert [fault["kind"] for fault in spec["faults"]] == ["io-error", "kill"]
    assert (spec["mode"], spec["shape"]["zookeepers"], spec["excuses"]) == ("zk", 5, False)


def test_a_real_run_stores_its_options_without_secrets() -> None:
    typed = "--broker-property ssl.key.password=hunter2 --broker-property num.partitions=4 --kill x --strict --seed 3"
    with kafka.make_context("kafka", [*typed.split(), "--workload", "transactions", "--clients", "6"]):
        setup = real.stored_setup()
    assert setup.keys() == {"broker_property", "kill", "strict", "workload"}
    assert (setup["broker_property"][1], setup["kill"]) == ("num.partitions=4", "YOUR_COMMAND")
    assert "hunter2" not in str(setup)


@pytest.mark.parametrize(("given", "fetched"), [("4.1", "4.1.0"), ("3.9", "3.9.1"), ("4.1.2", "4.1.2")])
def test_real_brokers_take_a_release_as_the_model_names_it(given: str, fetched: str) -> None:
    with (
        mock.patch("fencepost.harness.java.distributions.kafka_class_path", side_effect=LookupError) as fetch,
        pytest.raises(LookupError),
    ):
        class_path_for(ClusterOptions(kafka_version=given), "kraft")
    fetch.assert_called_once_with(None, fetched)


def _commands(command: click.Command) -> Iterator[click.Command]:
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield (inner := command.get_command(context, name))
            yield from _commands(inner)


def test_each_command_reads_all_its_options_as_one_frozen_object() -> None:
    required = {"client": ["aiokafka"], "convert": ["-", "--to", "edn"], "show": ["ID"], "replay": ["ID"]}
    for command in filter(attrgetter("params"), _commands(cli)):
        parameters = command.make_context(command.name, list(required.get(command.name, ()))).params
        options = get_type_hints(command.callback)["options"].of(parameters)
        assert parameters.keys() <= vars(options).keys(), command.name
        with pytest.raises(FrozenInstanceError):
            options.store = Path()
