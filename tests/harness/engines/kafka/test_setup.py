"""The settings that whole Kafka's servers get from a spec. No server starts."""

import re
from pathlib import Path

import pytest
from suite.documents import DOCS

from fencepost.harness.engines.choice import engine_of
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import Purpose, plan_run
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.further_settings import Reason
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.model.configuration.key_settings import KEY_SETTINGS
from fencepost.model.configuration.known import definitions

TRANSACTIONS, ELR = "transaction.version", "eligible.leader.replicas"
BROKER = "process.roles=broker\nnode.id={}\ncontroller.quorum.voters=101@c:1\ncontroller.listener.names=C\n"
KILL = ("kill broker 1 at 3s for 1s",)


def spec_of(**options: object) -> RunSpec:
    return plan_run(1, SimulationOptions(**options), Purpose.RUN).spec


def brokers(folder: Path, *own: str) -> tuple[Path, ...]:
    for node, lines in enumerate(own, start=1):
        (folder / f"{node}.properties").write_text(BROKER.format(node) + lines)
    return tuple(sorted(folder.glob("*.properties")))


@pytest.mark.parametrize(
    ("release", "servers", "levels"),
    [
        ("4.4.0", {}, {}),
        ("4.4.0", {TRANSACTIONS: "1"}, {TRANSACTIONS: 1}),
        ("4.4.0", {f"{ELR}.enable": "false"}, {f"{ELR}.version": 0}),
        ("4.0.0", {f"{ELR}.enable": "true"}, {f"{ELR}.version": 1}),
        ("3.9.1", {TRANSACTIONS: "1", f"{ELR}.enable": "false"}, {}),
    ],
)
def test_a_setting_that_kafka_ignores_in_its_file_becomes_a_feature_level(
    release: str, servers: dict[str, str], levels: dict[str, int]
) -> None:
    assert VirtualSetup(RunSpec(1, properties=servers).on_whole_kafka(release)).levels == levels


def test_a_feature_that_the_release_lacks_is_refused() -> None:
    with pytest.raises(InputError, match=r"transaction\.version=2: Kafka 3\.9 does not have this"):
        _ = VirtualSetup(RunSpec(1, properties={TRANSACTIONS: "2"}).on_whole_kafka("3.9.1")).levels


def example_files(folder: Path) -> list[Path]:
    """Return the clusters of the examples, and those that the manual shows."""
    pages = "".join(page.read_text() for page in sorted(DOCS.rglob("*.md")))
    for number, (kind, text) in enumerate(re.findall(r"```(properties|yaml)\n(.*?)```", pages, re.DOTALL)):
        (folder / f"{number}.{kind}").write_text(text)
    candidates = sorted([*folder.iterdir(), *DOCS.with_name("examples").glob("*/*.yaml")])
    return [path for path in candidates if _describes_cluster(path)]


def _describes_cluster(path: Path) -> bool:
    try:
        return bool(spec_of(cluster_file=(path,), fault=KILL).sources)
    except InputError:
        return False


def test_both_engines_get_the_same_cluster_from_each_example_file(tmp_path: Path) -> None:
    files = example_files(tmp_path)
    assert len(files) >= 3
    for file in files:
        version = "3.9.1" if spec_of(cluster_file=(file,)).mode == "zk" else "4.4.0"
        options = {"cluster_file": (file,), "fault": KILL, "kafka_version": version}
        model, whole = spec_of(**options), spec_of(**options, real_kafka=True)
        assert (whole.shape, whole.topic_config, whole.further) == (model.shape, model.topic_config, model.further), (
            file
        )
        known, servers = definitions("broker", version[:3]), VirtualSetup(whole).servers()
        for name in KEY_SETTINGS:
            assert servers.get(name, known[name].default) == config_of(model).properties[name], (file, name)
        withheld = [
            [fate for fate in engine_of(spec).fates(spec) if fate.reason in spec.further.withheld.values()]
            for spec in (model, whole)
        ]
        assert withheld[0] == withheld[1], file


def test_what_the_files_leave_out_is_kafkas_default(tmp_path: Path) -> None:
    servers = VirtualSetup(spec_of(cluster_file=brokers(tmp_path, ""), fault=KILL, real_kafka=True)).servers(1)
    assert not servers.keys() & {"min.insync.replicas", "default.replication.factor", "log.roll.ms"}


def test_a_profile_names_the_defaults_and_times_that_it_replaces(tmp_path: Path) -> None:
    files = brokers(tmp_path, "metadata.max.idle.interval.ms=450")
    spec = spec_of(cluster_file=files, fault=KILL, real_kafka=True, profile="campaign")
    fates = dict(engine_of(spec).fates(spec))
    assert {"min.insync.replicas", "default.replication.factor"} <= set(fates[Reason.PROFILE])
    assert fates[Reason.TIMEOUTS] == ("metadata.max.idle.interval.ms",)


def test_each_node_has_its_own_file_and_the_model_says_that_it_has_one_value(tmp_path: Path) -> None:
    files = brokers(tmp_path, "", "num.io.threads=3", "log.retention.ms=1000")
    whole = spec_of(cluster_file=files, fault=KILL, real_kafka=True)
    setup = VirtualSetup(spec_from_data(whole.to_data(), "spec.json"))
    assert [setup.servers(node).get("log.retention.ms") for node in (1, 2, 3)] == [None, None, "1000"]
    assert [setup.servers(node).get("num.io.threads") for node in (1, 2, 3)] == [None, "3", None]
    model = spec_of(cluster_file=files, fault=KILL)
    fates = dict(engine_of(model).fates(model))
    assert (fates[Reason.ONE_VALUE], fates[Reason.NOT_MODELLED]) == (("log.retention.ms",), ("num.io.threads",))


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("ssl.keystore.password=sesame", Reason.SECURITY),
        ("my.plugin.token=sesame", Reason.UNKNOWN),
        ("metric.reporters=com.example.sesame", Reason.PLUGINS),
        ("log.dirs=/sesame", Reason.HOSTS),
    ],
)
def test_a_setting_of_the_users_hosts_is_named_but_not_stored(tmp_path: Path, line: str, reason: Reason) -> None:
    spec = spec_of(cluster_file=brokers(tmp_path, line), real_kafka=True)
    assert line.partition("=")[0] in dict(engine_of(spec).fates(spec))[reason]
    assert "sesame" not in f"{spec.to_data()} {VirtualSetup(spec).servers(1)}"


@pytest.mark.parametrize(
    ("line", "on_model", "on_kafka"),
    [("confluent.tier.enable=true", 1, 1), ("cordoned.log.dirs=*", 1, 1), ("num.io.threads=3", 0, 0)],
)
def test_a_run_without_a_setting_that_may_decide_has_a_doubt(
    tmp_path: Path, line: str, on_model: int, on_kafka: int
) -> None:
    further = spec_of(cluster_file=brokers(tmp_path, line)).further
    assert (len(further.doubts(is_real=False)), len(further.doubts(is_real=True))) == (on_model, on_kafka)


def test_a_stored_run_cannot_give_a_server_a_folder() -> None:
    data = RunSpec(1).on_whole_kafka("4.4.0").to_data() | {"further_settings": {"servers": {"log.dirs": "/elsewhere"}}}
    with pytest.raises(InputError, match=r"cannot set 'log\.dirs'"):
        spec_from_data(data, "spec.json")
