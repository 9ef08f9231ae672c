"""The history confirms each value that the user gives. Otherwise the result says so, and may not be VALID."""

import json
import warnings
from collections.abc import Container
from dataclasses import dataclass, field, replace
from pathlib import Path
from random import Random
from typing import Any

import pytest
from suite.command_line import Command, in_process, spec_of

from fencepost.checkers.core.verdict import UNKNOWN
from fencepost.harness.judging.run import run
from fencepost.harness.property.cluster.marker import specs_of, with_properties
from fencepost.harness.property.cluster.run_spec import spec_of_run
from fencepost.harness.property.context import FencepostWarning
from fencepost.harness.property.defaults import ClusterSettings
from fencepost.harness.results.analysis.coverage import Coverage
from fencepost.harness.results.runs.header_rows import header_lines
from fencepost.harness.results.runs.result import RunResult, cluster_of
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.used_settings import overridden_settings
from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import InputError
from fencepost.histories.event import INVOKE
from fencepost.histories.header import Header
from fencepost.histories.overridden_settings import OverriddenSetting
from fencepost.histories.workload import Op

MIN_ISR, REPLICAS, UNCLEAN = "min.insync.replicas", "default.replication.factor", "unclean.leader.election.enable"
VALUES = {MIN_ISR: ("1", "2"), REPLICAS: ("2", "3"), UNCLEAN: ("true", "false"), "acks": ("1", "all")}
WRITE = {"at": "1500ms", "client": 0, "f": "produce", "topic": "t", "partition": 0, "count": 1}
SAFE = {"acks": "all", "idempotent": False}
CREATE = {
    "at": "1s",
    "client": 0,
    "f": "create-topic",
    "key": "t",
    "partitions": 1,
    "replication_factor": 3,
    "configs": {},
}
OF_CONSUMERS = {"enable.auto.commit": ("true", "false"), "max.poll.interval.ms": ("40000", "50000")}
POLL = {"at": "2s", "client": 0, "f": "poll", "group": "g", "topics": ["t"]}
SMALL = "--controllers=1", "--clients=1", "--duration=3s"


@pytest.fixture(autouse=True)
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def workload_of(*operations: dict[str, Any]) -> tuple[str, str]:
    Path("own.json").write_text(json.dumps(operations))
    return "--workload=own.json", "--faults=none"


def test_a_setting_that_each_written_topic_overrides_makes_the_run_unknown(fencepost: Command) -> None:
    own = workload_of(CREATE | {"configs": {MIN_ISR: "2"}}, WRITE | SAFE)
    code, out, _ = fencepost("run", *SMALL, *own, f"--broker-property={MIN_ISR}=1", "--json")
    report = json.loads(out)
    assert (code, report["verdict"]) == (2, "unknown")
    assert [(item["name"], item["used"]) for item in report["judged"]["overridden"]] == [(MIN_ISR, "2 on topic t")]
    assert MIN_ISR not in [item["name"] for item in report["judged"]["given"]]
    code, out, _ = fencepost("check")
    assert (code, "did not apply" in " ".join(out.split())) == (2, True)


def test_a_setting_that_one_topic_keeps_is_only_printed() -> None:
    other = CREATE | {"key": "u", "configs": {}}, WRITE | SAFE | {"topic": "u"}
    own = workload_of(CREATE | {"configs": {MIN_ISR: "2"}}, WRITE | SAFE, *other)
    result = run(spec_of(*SMALL, *own, f"--broker-property={MIN_ISR}=1").spec)
    assert result.verdict == "valid"
    words = f"config: {MIN_ISR}=1 of --broker-property did not apply: the run had 2 on topic t"
    assert words in header_lines(cluster_of(result))


CHANGE = {"at": "1300ms", "client": 0, "f": "alter-config", "key": "t", "name": MIN_ISR, "value": "2"}
OF_ALL_BROKERS = {"f": "alter-broker-config", "key": "default"}


@pytest.mark.parametrize(
    ("option", "change", "decides"),
    [
        ("--broker-property", CHANGE, [True]),
        ("--topic-config", CHANGE, [True]),
        ("--broker-property", CHANGE | OF_ALL_BROKERS, [True]),
        ("--topic-config", CHANGE | OF_ALL_BROKERS, []),
        ("--broker-property", CHANGE | {"at": "2s"}, [False]),
        ("--broker-property", CHANGE | {"value": "1"}, []),
        ("--broker-property", CHANGE | {"value": "0"}, []),
    ],
)
@pytest.mark.slow
def test_a_written_change_overrides_a_setting(option: str, change: dict[str, Any], decides: list[bool]) -> None:
    own = workload_of(CREATE, change, WRITE | SAFE, WRITE | SAFE | {"at": "2500ms"})
    result = run(spec_of(*SMALL, *own, f"{option}={MIN_ISR}=1").spec)
    assert [setting.decides for setting in cluster_of(result).overridden] == decides
    assert result.verdict == "unknown" or decides != [True]


@pytest.mark.parametrize(("broker", "verdict"), [("1", "unknown"), ("2", "valid")])
def test_a_write_meets_only_the_setting_of_its_leader(broker: str, verdict: str) -> None:
    creation = CREATE | {"partitions": -1, "replication_factor": -1, "assignments": [[1, 2, 3]]}
    own = workload_of(creation, CHANGE | {"f": "alter-broker-config", "key": broker}, WRITE | SAFE)
    assert run(spec_of(*SMALL, *own, f"--broker-property={MIN_ISR}=1").spec).verdict == verdict


@pytest.mark.parametrize(("own", "verdict"), [("1", "unknown"), ("2", "valid")])
def test_the_history_must_confirm_the_settings_of_a_users_simulation(own: str, verdict: str) -> None:
    simulation = {"properties": {MIN_ISR: "2"}, "workload": [CREATE | {"configs": {MIN_ISR: own}}, WRITE | SAFE]}
    Path("own.json").write_text(json.dumps({"faults": [], "simulation": simulation}))
    assert run(spec_of(*SMALL, "--schedule=own.json").spec).verdict == verdict


def test_a_schedule_with_two_workloads_is_refused() -> None:
    operations = {"workload": [CREATE, WRITE | SAFE]}
    Path("own.json").write_text(json.dumps({"faults": [], "simulation": operations} | operations))
    with pytest.raises(InputError, match="its simulation has another"):
        spec_of("--schedule=own.json")


def test_a_transactional_id_without_a_transaction_makes_the_run_unknown() -> None:
    Path("producer.properties").write_text("transactional.id=pay")
    own = workload_of(CREATE, WRITE)
    assert run(spec_of(*SMALL, *own, "--producer-properties=producer.properties").spec).verdict == "unknown"


@pytest.mark.fencepost(properties={MIN_ISR: 1}, controllers=1, clients=1)
@pytest.mark.parametrize(("value", "verdict"), [("2", "unknown"), ("1", "valid")])
def test_a_step_overrides_the_markers_properties(cluster: Any, value: str, verdict: str) -> None:
    steps = cluster.start()
    steps.operate("alter-config", key="orders", name=MIN_ISR, value=value)
    steps.wait("300ms")
    steps.produce()
    assert steps.finish().verdict == verdict


@pytest.mark.fencepost(topic_config={UNCLEAN: "true"}, producer_property={"acks": "1"}, controllers=1, clients=1)
def test_steps_inherit_the_settings_of_topics_and_producers(cluster: Any) -> None:
    steps = cluster.start()
    steps.operate("create-topic", key="t", partitions=1, replication_factor=3, configs={})
    steps.wait("300ms")
    steps.produce(partition="t-0")
    steps.wait("300ms")
    creation, write = (event for event in steps.events if event.type == INVOKE and event.key in ("t", "t-0"))
    assert (creation.configs, write.acks) == ({UNCLEAN: "true"}, 1)


def test_a_written_fault_overrides_a_setting() -> None:
    Path("own.json").write_text(
        json.dumps({"workload": [CREATE, WRITE | SAFE], "faults": [f"alter-config t {MIN_ISR}=2 at 1300ms for 1s"]})
    )
    result = run(spec_of(*SMALL, "--schedule=own.json", f"--broker-property={MIN_ISR}=1").spec)
    assert (result.verdict, [setting.used for setting in cluster_of(result).overridden]) == (
        "unknown",
        ["2 on topic t"],
    )


@pytest.mark.parametrize(
    ("profile", "started", "is_used"),
    [
        ("campaign", "905.5", True),
        ("campaign", "905", True),
        ("campaign", "904", False),
        ("kafka-timeouts", "905", False),
    ],
)
def test_the_clients_must_have_started_with_the_given_times(profile: str, started: str, is_used: bool) -> None:
    given = "--producer-property=max.block.ms=9055", "--consumer-property=max.poll.interval.ms=9055"
    spec = spec_of(*given, f"--profile={profile}").spec.with_operations([Op("poll", group="g", topics=["t"])])
    header = Header(producer_properties={"max.block.ms": started}, properties={"max.poll.interval.ms": started})
    overridden = overridden_settings(spec, header, [ev.Poll(0, 0, INVOKE, ev.Poll.F, value={"group": "g"})])
    expected = [(f"{started} in its {clients}", True) for clients in ("producers", "consumers")]
    assert [(setting.used, setting.decides) for setting in overridden] == ([] if is_used else expected)


@pytest.mark.parametrize(("started", "acks", "names"), [("TRUE", 1, []), ("false", -1, [UNCLEAN, "acks"])])
def test_the_servers_and_the_writes_must_have_the_given_values(started: str, acks: int, names: list[str]) -> None:
    spec = spec_of(f"--broker-property={UNCLEAN}=true", "--producer-property=acks=1").spec
    write = ev.Produce(0, 0, INVOKE, ev.Produce.F, key="t-0", value={"records": ["a"], "acks": acks})
    overridden = overridden_settings(spec, Header(properties={UNCLEAN: started}), [write])
    assert [setting.name for setting in overridden if setting.decides] == names
    assert not overridden_settings(replace(spec, sources={}), Header(properties={UNCLEAN: started}), [write])


@pytest.mark.parametrize(
    ("given", "sent", "names"),
    [
        ("enable.idempotence=false", {"idempotent": True}, ["enable.idempotence"]),
        ("enable.idempotence=false", {}, []),
        ("retries=0", {"retries": True}, ["retries"]),
        ("retries=0", {}, []),
        ("retries=3", {}, ["retries"]),
        ("retries=3", {"idempotent": True}, []),
    ],
)
def test_the_writes_must_retry_as_the_producers_do(given: str, sent: dict[str, bool], names: list[str]) -> None:
    spec = spec_of(f"--producer-property={given}").spec
    write = ev.Produce(0, 0, INVOKE, ev.Produce.F, key="t-0", value={"records": ["a"], "acks": -1} | sent)
    assert [setting.name for setting in overridden_settings(spec, Header(), [write]) if setting.decides] == names


@pytest.mark.parametrize(
    ("own", "expected"),
    [
        ([], [("no consumer", False)]),
        ([None, True], []),
        ([None, False], [("auto_commit=false in some consumers", False)]),
        ([False], [("auto_commit=false in its consumers", True)]),
    ],
)
def test_the_consumers_must_have_run_with_the_given_values(own: list[bool | None], expected: list[Any]) -> None:
    polls = [Op("poll", group="g", topics=["t"], asked=True) | Op(auto_commit=value) for value in own]
    spec = spec_of("--consumer-property=enable.auto.commit=true").spec.with_operations(polls)
    events = [ev.Poll(0, 0, INVOKE, ev.Poll.F, value={"group": "g"}) for _ in polls]
    assert [(setting.used, setting.decides) for setting in overridden_settings(spec, Header(), events)] == expected


def test_a_campaign_does_not_list_an_overridden_setting_as_given(fencepost: Command) -> None:
    own = workload_of(CREATE | {"configs": {}}, WRITE | SAFE)
    given = f"--broker-property={REPLICAS}=2", "--producer-property=linger.ms=5"
    code, out, _ = fencepost("campaign", "--runs=2", "--jobs=1", *SMALL, *own, *given, "--json")
    judged = json.loads(out)["judged"]
    assert (code, [item["name"] for item in judged["overridden"]]) == (2, [REPLICAS])
    assert {REPLICAS, "linger.ms"}.isdisjoint(item["name"] for item in judged["given"])


def test_a_journal_keeps_the_overridden_settings_of_a_seed() -> None:
    setting = OverriddenSetting("acks", "1", "a file", "all", True)
    outcome = SeedOutcome(1, UNKNOWN, coverage=Coverage(overridden=(setting,)))
    assert SeedOutcome.from_data(json.loads(outcome.to_json())).coverage.overridden[0].name == setting.name


def test_a_written_produce_inherits_retries_or_is_refused() -> None:
    given = "--producer-property=retries=3", "--producer-property=enable.idempotence=false"
    spec = spec_of(*workload_of(WRITE | SAFE), *given).spec
    assert [write.retries for write in spec.operations if write.f == "produce" and write.asked] == [True]
    with pytest.raises(InputError, match="retries=false contradicts retries=3"):
        spec_of(*workload_of(WRITE | SAFE | {"retries": False}), *given)
    with pytest.raises(InputError, match="retries=true contradicts retries=0"):
        spec_of(*workload_of(WRITE | SAFE | {"retries": True}), "--producer-property=retries=0")


def test_some_transaction_must_have_the_given_timeout() -> None:
    usual, given = {"client": 0, "f": "txn", "key": "app"}, "--producer-property=transaction.timeout.ms=9000"
    assert spec_of(*workload_of(usual, usual | {"timeout": "5s"}), given).spec.workload
    with pytest.raises(InputError, match=r"in each txn contradicts transaction\.timeout\.ms=9000"):
        spec_of(*workload_of(usual | {"timeout": "5s"}), given)


@pytest.mark.parametrize(
    ("faults", "changes", "verdict"),
    [
        ([], [CHANGE | {"key": "orders"}], "unknown"),
        ([f"alter-config orders {MIN_ISR}=2 at 1300ms for 1s"], [], "unknown"),
        ([], [CHANGE | {"key": "orders", "value": "1"}], "valid"),
    ],
)
def test_a_written_change_overrides_the_markers_properties(faults: list[str], changes: list[Any], verdict: str) -> None:
    arguments = {"properties": {MIN_ISR: 1}, "controllers": 1, "clients": 1, "duration": "3s"}
    marked = ClusterSettings(specs_of(arguments, None, "test")[0], frozenset(arguments))
    result = run(spec_of_run(marked, faults, [*changes, WRITE | SAFE | {"topic": "orders"}], "test"))
    assert (result.verdict, len(cluster_of(result).overridden)) == (verdict, int(verdict == "unknown"))


def test_a_test_gives_whole_kafka_the_settings_that_the_model_lacks() -> None:
    given = {"properties": {"message.max.bytes": 9000}, "topic_config": {"compression.type": "gzip"}}
    (spec,) = specs_of({"real_kafka": "4.4.0", **given}, None, "test")
    assert (spec.further.servers, spec.further.topics) == ({"message.max.bytes": "9000"}, {"compression.type": "gzip"})
    spec = replace(spec, further=replace(spec.further, of_nodes={1: {MIN_ISR: "1"}}))
    changed = with_properties(spec, {"message.max.bytes": None, "num.io.threads": 3, MIN_ISR: 2}, "test")
    assert (changed.further.servers, changed.further.of_nodes) == ({"num.io.threads": "3"}, {})
    with pytest.raises(InputError, match="no release of Kafka has that"):
        with_properties(spec, {"replica.selector.class": "com.example.Selector"}, "test")


@dataclass
class Case:
    """Settings by the place in which the user gives them. A later place has precedence over an earlier one."""

    file: dict[str, str] = field(default_factory=dict)
    option: dict[str, str] = field(default_factory=dict)
    topic: dict[str, str] = field(default_factory=dict)
    operation: dict[str, str] = field(default_factory=dict)
    change: dict[str, str] = field(default_factory=dict)
    has_consumer: bool = True

    @classmethod
    def drawn(cls, rng: Random) -> Case:
        case = cls()
        case.has_consumer = rng.random() < 0.8
        for name, values in (VALUES | OF_CONSUMERS | {"max.block.ms": ("20000", "30000")}).items():
            places = [case.file, case.option, *([] if name.endswith(".ms") else [case.operation])]
            places += [case.topic, case.change] if name in (MIN_ISR, UNCLEAN) else []
            for place in rng.sample(places, rng.randint(1, 2)):
                place[name] = rng.choice(values)
        return case

    def arguments(self, rng: Random) -> dict[str, Any]:
        """Write the files, and return the marker's arguments."""
        given: dict[str, Any] = {"topic_config": self.topic, "properties": _of_servers(self.option)}
        servers = {"offsets.topic.num.partitions": "1"} | _of_servers(self.file)
        Path("server.properties").write_text("".join(f"{name}={text}\n" for name, text in servers.items()))
        given["server_properties"] = "server.properties"
        for client, names in (("producer", ("acks", "max.block.ms")), ("consumer", OF_CONSUMERS)):
            fixed = {"enable.idempotence": "false"} if client == "producer" else {}
            lines = [f"{name}={text}\n" for name, text in (_among(self.file, names) | fixed).items()]
            if lines:
                Path(f"{client}.properties").write_text("".join(lines))
                given[f"{client}_properties"] = f"{client}.properties"
            if of_option := _among(self.option, names):
                given[f"{client}_property"] = of_option
        inherits = "acks" not in self.operation
        write = (
            WRITE if inherits else WRITE | {"acks": {"1": 1}.get(self.operation["acks"], "all"), "idempotent": False}
        )
        configs = {name: text for name, text in self.operation.items() if name in (MIN_ISR, UNCLEAN)}
        creation = CREATE | {"replication_factor": int(self.operation.get(REPLICAS, -1)), "configs": configs}
        operations = [creation, *(CHANGE | {"name": name, "value": text} for name, text in self.change.items()), write]
        if self.has_consumer:
            own = self.operation.get("enable.auto.commit")
            operations.append(POLL | ({} if own is None else {"auto_commit": own == "true"}))
        faults = {"faults": ["pause broker 1 at 2s for 100ms"]}
        kind, content = rng.choice(
            [
                ("workload", {"workload": operations}),
                ("schedule", {"workload": operations} | faults),
                ("schedule", {"simulation": {"workload": operations}} | faults),
            ]
        )
        Path("own.json").write_text(json.dumps(content))
        return given | {kind: "own.json", "controllers": 1, "clients": 1, "duration": "4s", "profile": "campaign"}


def _among(settings: dict[str, str], names: Container[str]) -> dict[str, str]:
    return {name: text for name, text in settings.items() if name in names}


def _of_servers(settings: dict[str, str]) -> dict[str, str]:
    return _among(settings, (MIN_ISR, REPLICAS, UNCLEAN))


def typed(arguments: dict[str, Any]) -> list[str]:
    """Return the options of `run` for the marker's arguments."""
    words = []
    for name, value in arguments.items():
        flag = "--broker-property" if name == "properties" else f"--{name.replace('_', '-')}"
        texts = [f"{key}={text}" for key, text in value.items()] if isinstance(value, dict) else [value]
        words += [f"{flag}={text}" for text in texts]
    return words


def values_in(result: RunResult) -> dict[str, str]:
    """Return what the history shows of topic t, without the code under test."""
    of_topic = [event for event in result.events if event.type == INVOKE and event.key in ("t", "t-0")]
    creation = next(event for event in of_topic if isinstance(event, ev.CreateTopic))
    acks = next(event.acks for event in of_topic if isinstance(event, ev.Produce))
    replicas = {REPLICAS: str(creation.replication_factor)} if creation.replication_factor > 0 else {}
    changes = {event.name: str(event.value_) for event in of_topic if isinstance(event, ev.AlterConfig)}
    times = {**result.header.properties, **result.header.producer_properties}
    has_consumer = any(isinstance(event, ev.Poll) for event in result.events)
    own = [poll.auto_commit for poll in result.spec.operations if poll.f == "poll" and poll.auto_commit is not None]
    return {
        **result.header.properties,
        **{name: f"{times[name]}0" for name in ("max.block.ms", "max.poll.interval.ms")},
        **({"enable.auto.commit": str(own[0]).lower()} if own else {}),
        **({} if has_consumer else dict.fromkeys(OF_CONSUMERS, "no consumer")),
        **(creation.configs or {}),
        **changes,
        **replicas,
        "acks": "all" if acks < 0 else str(acks),
    }


def planned(arguments: dict[str, Any], is_marker: bool) -> RunSpec:
    with warnings.catch_warnings(action="ignore", category=FencepostWarning):
        return specs_of(arguments, None, "test")[0] if is_marker else spec_of(*typed(arguments)).spec


@pytest.mark.slow
def test_each_given_value_is_in_the_history_or_printed_or_the_run_does_not_pass() -> None:
    outcomes = set()
    for seed in range(32):
        case = Case.drawn(rng := Random(seed))
        try:
            spec = planned(case.arguments(rng), is_marker=seed % 2 == 1)
        except InputError as refusal:
            if not any(words in str(refusal) for words in ("contradicts", "must be at most", "has no consumer")):
                raise
            outcomes.add("refused")
            continue
        result = run(spec if spec.faults else replace(spec, faults=[]))
        used, printed = values_in(result), "\n".join(header_lines(cluster_of(result)))
        written = {name: text for name, text in (case.operation | case.change).items() if used[name] != "no consumer"}
        assert {name: used[name] for name in written} == written, (seed, case)
        for name, text in (case.file | case.option | case.topic).items():
            if used[name] != text:
                assert f"{name}={text} of " in printed, (seed, case, printed)
                assert result.verdict != "valid" or used[name] == "no consumer", (seed, case)
        for name, text in _among(case.file | case.option, case.topic).items():
            assert text == case.topic[name] or f"{name}={text} of " in printed, (seed, case, printed)
        outcomes.add(result.verdict)
    assert outcomes == {"refused", "valid", "unknown"}
