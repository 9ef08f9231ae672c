"""`fencepost.toml`: what it means, how options override it, and how a mistake in it is reported."""

import re
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from suite.command_line import Command, in_process
from suite.locations import ROOT

from fencepost.harness.cli.commands.application import command as application
from fencepost.harness.property.cluster.deployments import deployment_of
from fencepost.harness.tools.applications.deployment import config_file
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.deployment.config_file import KEYS, read_config
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.templates import Template

FILE = """
topic = ["orders:2", "payments:2", "shipments:2"]
allow = ["duplicates"]
restarts = 3
records = false
broker-property = { min.insync.replicas = 2, "num.partitions" = 4 }

[feed.orders]
rate = 10
value = '{"order_id": "${id}", "amount": 5}'

[service.billing]
command = "env 'billing service.py'"
instances = 2
pipeline = "orders:payments"
grace-period = "7s"

[service.shipping]
command = "cd . && env shipping.py"
pipeline = "payments:shipments"
restarts = 1
"""
SERVICE = '[service.a]\ncommand = "true"\n'
Described = Callable[..., Deployment]


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capfd)


@pytest.fixture
def described(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> Described:
    """Returns what `exec` would run with this file and these arguments."""
    plans = []
    monkeypatch.setattr(application, "run_plan", lambda plan, _: plans.append(plan) or 0)

    def describe(content: str | bytes, *arguments: str) -> Deployment:
        Path("fencepost.toml").write_bytes(content.encode() if isinstance(content, str) else content)
        code, _, err = fencepost("exec", *arguments)
        assert (code, err) == (0, "")
        return plans.pop().deployment

    return describe


def test_first_is_another_spelling_of_seed(tmp_path: Path) -> None:
    assert config_file._config_of(tmp_path / "fencepost.toml", {"first": 7}).settings == {"seed": 7}


def test_the_keys_are_the_options() -> None:
    options = {one.opts[0].removeprefix("--") for one in application.exec_command.params}
    of_init = {"init", "update", "compose-file", "service", "sample", "url", "producer"}
    assert options - {"words", "config", "feed", *of_init} == KEYS.keys() - {"command"}


def test_services_inherit_from_the_top(described: Described) -> None:
    deployment = described(FILE)
    assert [one.name for one in deployment.instances] == ["billing", "billing", "shipping"]
    billing, shipping = (one.command for one in deployment.services)
    assert (billing.words, billing.restarts, billing.grace_us) == (("env", "billing service.py"), 3, 7_000_000)
    assert (shipping.words.text, shipping.restarts, shipping.grace_us) == ("cd . && env shipping.py", 1, 30_000_000)
    assert list(map(str, deployment.expected.pipelines)) == ["orders:payments", "payments:shipments"]
    assert (deployment.expected.allow, deployment.keeps_records) == (("duplicates",), False)


def test_options_override_the_file(described: Described) -> None:
    options = "--restarts 0 --allow skips --feed orders:3/s --records --broker-property num.partitions=1 --pipeline a:b"
    deployment = described(FILE, *options.split())
    assert [one.command.restarts for one in deployment.services] == [0, 0]
    assert (deployment.expected.allow, deployment.keeps_records) == (("skips",), True)
    assert [(one.per_second, "amount" in one.value.text) for one in deployment.feeds] == [(3, True)]
    assert deployment.cluster.properties == {"min.insync.replicas": "2", "num.partitions": "1"}
    assert list(map(str, deployment.expected.pipelines)) == ["a:b"]


def test_a_command_reads_the_file_only_if_it_is_named(described: Described) -> None:
    assert described(FILE, "false").feeds == ()
    (service,) = described(SERVICE, "--config", "fencepost.toml", "false").services
    assert (service.name, service.command.words) == ("a", ("false",))


def test_a_marker_describes_the_same(described: Described) -> None:
    typed, (marked, _) = described(FILE), deployment_of({"config": Path("fencepost.toml").absolute(), "instances": 3})
    assert (marked.cluster, replace(marked.expected, finds_effects=False), marked.feeds) == (
        typed.cluster,
        replace(typed.expected, finds_effects=False),
        typed.feeds,
    )
    assert len(marked.instances) == 6


@pytest.mark.parametrize(
    "content",
    [
        FILE.replace("\n", "\r\n").encode("utf-8-sig"),
        FILE.replace("\n", "\r\n").encode("utf-16"),
        re.sub(r"= (\d+|false)", r'= "\1"', FILE),
        FILE.replace("grace-period", "grace_period").replace('["duplicates"]', '"duplicates"'),
        FILE.replace("records = false", "no-records = true"),
    ],
    ids=["windows", "utf-16", "quoted", "spelling", "negation"],
)
def test_the_same_file_in_other_forms(described: Described, content: str | bytes) -> None:
    assert described(content) == described(FILE)


@pytest.mark.parametrize(
    ("content", "words"),
    [
        ('topics = ["a"]\n' + SERVICE, "there is no key 'topics'; did you mean topic?"),
        (SERVICE + "instanses = 2", "service.a: there is no key 'instanses'; did you mean instances?"),
        (SERVICE + 'allow = "skips"', "service.a: allow is not a key of this table; put it at the top"),
        (SERVICE + "[feed.a]\nrte = 1", "feed.a: there is no key 'rte'; did you mean rate?"),
        (SERVICE + "[feed.a]\nrate = 0", "feed.a: rate: it must be the records per second"),
        (SERVICE + "[feed.a]\nvalue = '${ID}'", "feed.a: value: '${ID}' is no placeholder"),
        (SERVICE + "instances = true", "service.a: instances: it must be a whole number"),
        (SERVICE + 'pause = "true"', "service.a: pause and resume belong together"),
        (SERVICE + 'environment.KAFKA_BOOTSTRAP_SERVERS = ""', "service.a: environment: KAFKA_BOOTSTRAP_SERVERS"),
        ('mode = "raft"\n' + SERVICE, "mode: 'raft' is not known; did you mean kraft?"),
        ("[service.a]", "service.a: it has no command"),
        ("", "it has no service"),
        ("topic = orders", "it is not valid TOML: Invalid value (at line 1"),
    ],
)
def test_a_mistake_is_named(fencepost: Command, content: str, words: str) -> None:
    Path("fencepost.toml").write_text(content)
    code, _, err = fencepost("exec")
    assert (code, err.count("\n")) == (254, 1)
    assert f"fencepost.toml: {words}" in err


def test_a_topic_with_dots_needs_no_quotes(described: Described) -> None:
    assert described(SERVICE + "[feed.shop.orders.v1]\nrate = 2").fed == ["shop.orders.v1"]


def test_a_template_replaces_only_its_placeholders() -> None:
    template = Template(r"{id} $id $5 $$ \1 $${id} ${id} ${id % 5} ${time_ms}")
    assert template.filled(17, 3) == r"{id} $id $5 $$ \1 ${id} 17 2 3"
    assert len({Template("${uuid}").filled(number % 2, number) for number in range(4)}) == 2


def test_the_files_of_the_examples_can_be_read() -> None:
    files = map(read_config, sorted(ROOT.glob("examples/*/fencepost.toml")))
    assert {"balances", "billing"} <= {name for file in files for name in file.services}


@pytest.mark.parametrize(
    ("pipelines", "named", "expected"),
    [
        (["a:b,a.DLT", "b:c,adlt"], [], {"a:b,a.DLT": ("a.DLT",)}),
        (["a:b,bad", "b:c"], ["bad"], {"a:b,bad": ("bad",)}),
        (["a:b", "b:c", "bad:d"], ["bad"], {"a:b": ("bad",), "b:c": ("bad",)}),
    ],
)
def test_dead_letters_go_to_their_pipelines(pipelines: list[str], named: list[str], expected: object) -> None:
    assert describe({"pipelines": pipelines, "dead_letters": named}).expected.dead_letters == expected
