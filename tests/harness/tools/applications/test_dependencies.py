"""Dependencies: their addresses, their proxies, and the faults of their calls."""

import gzip
import shlex
import socket
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from programs.line_store import LineStore, serving

from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.dependencies.call_places import CallPlaces, Sizes
from fencepost.harness.tools.applications.dependencies.own_server import is_listening
from fencepost.harness.tools.applications.deployment.addresses import read_address
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.deployment.dependencies import read_dependencies
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS, ScenarioAim, Schedule
from fencepost.harness.tools.applications.results.profile import Profile, profile_of
from fencepost.harness.tools.applications.running.aims import aimed
from fencepost.harness.tools.applications.running.generated_faults import application_kinds, generate_faults
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.errors import InputError
from fencepost.histories.vocabulary import DependencyAnswer
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.kind import CLIENT_PLANES

SMALL = {"brokers": 1, "controllers": 1}


@pytest.fixture
def store() -> Iterator[LineStore]:
    with serving(LineStore()) as server:
        yield server


@pytest.fixture
def cluster(store: LineStore) -> Iterator[LiveCluster]:
    dependencies = {"db": f"lines://me:open%2Fsesame@{store.address}/shop", "cache": store.address}
    with LiveCluster(**SMALL, instances=2, dependencies=dependencies) as live:
        yield live


def connect(cluster: LiveCluster, name: str = "db", instance: int = 0) -> socket.socket:
    address = read_address(cluster.address_of(name, instance))
    return socket.create_connection((address.host, address.port), 60)


def is_answered(cluster: LiveCluster, line: str, name: str = "db", instance: int = 0) -> bool:
    try:
        with connect(cluster, name, instance) as connection:
            connection.sendall(f"{line}\n".encode())
            return bool(connection.recv(100))
    except ConnectionError:
        return False


def gaps_of(cluster: LiveCluster) -> str:
    return "\n".join(gap.message for gap in cluster.result().run.gaps)


def at_second(step: str) -> dict[str, object]:
    return {"at_point": {"point": f"application:{step}:db", "count": 2}, "target": "peer", "duration": "1h"}


@pytest.mark.parametrize(
    ("fault", "answered", "stored"),
    [
        ("refuse-calls db", "", ""),
        ("refuse-calls cache", "abc", "abc"),
        ("refuse-calls call=2 times=1", "ac", "ac"),
        ("lose-answers db call=2 times=1", "ac", "abc"),
        ({"kind": "refuse-calls", "times": 1, **at_second("calling")}, "ac", "ac"),
        ({"kind": "lose-answers", **at_second("called")}, "a", "abc"),
        ({"kind": "kill", **at_second("calling")}, "a", "a"),
        ({"kind": "kill", **at_second("called")}, "a", "ab"),
    ],
)
def test_a_fault_hits_its_calls_and_replays(
    cluster: LiveCluster, store: LineStore, fault: str, answered: str, stored: str
) -> None:
    cluster.inject(fault)
    assert "".join(line for line in "abc" if is_answered(cluster, line)) == answered
    assert "".join(store.lines) == stored
    replay = WireExecution.replaying(cluster.result().recording)
    replay.run_to_end()
    assert replay.recorder.events == list(cluster.result().events)


def test_each_kind_of_call_that_recurs_loses_one_answer(cluster: LiveCluster) -> None:
    cluster.inject("lose-answers untried=true")
    calls = ["login", "begin!", "a" * 50, "begin!", "b" * 60, "begin!", "c" * 70]
    assert [place for place, call in enumerate(calls) if not is_answered(cluster, call)] == [3, 4]


def test_a_fault_spares_other_instances_and_ends(cluster: LiveCluster) -> None:
    cluster.inject(f"refuse-calls db on node {cluster.server.execution.hosts[1].node_id}")
    assert [is_answered(cluster, "a", instance=number) for number in (0, 1)] == [True, False]
    cluster.heal()
    assert is_answered(cluster, "a" * 1_000_000, instance=1)
    assert profile_of(cluster.result()).times_of("application:calling:db", [1]) == 1


def test_a_slow_call_takes_effect_while_its_answer_is_owed(cluster: LiveCluster, store: LineStore) -> None:
    cluster.inject("slow-calls db delay=1ms times=1")
    assert is_answered(cluster, "a")
    assert is_answered(cluster, "b")
    store.has_line.clear()
    cluster.inject("slow-calls db delay=1h")
    with connect(cluster) as connection:
        connection.sendall(b"c\n")
        assert store.has_line.wait(60)
        connection.settimeout(0.1)
        with pytest.raises(TimeoutError):
            connection.recv(1)
        assert cluster.dependencies.owes_answer
    assert [one.delay_us for one in cluster.result().events if isinstance(one, DependencyAnswer)][:2] == [1000, 0]


def test_an_idle_connection_is_owed_nothing(cluster: LiveCluster, store: LineStore) -> None:
    store.may_answer.clear()
    with connect(cluster) as first:
        first.sendall(b"a\n")
        assert store.has_line.wait(60)
        assert cluster.dependencies.owes_answer
        store.may_answer.set()
        assert first.recv(9) == b"1\n"
        with connect(cluster) as second:  # its end shows that the proxy is done with the first
            second.shutdown(socket.SHUT_WR)
            assert second.recv(1) == b""
        assert not cluster.dependencies.owes_answer


def test_a_fault_or_a_dependency_without_a_call_is_a_gap(cluster: LiveCluster) -> None:
    cluster.inject("lose-answers cache")
    assert is_answered(cluster, "a")
    assert "no call to cache came" in gaps_of(cluster)
    assert "never called dependency cache" in gaps_of(cluster)
    assert "dependency db" not in gaps_of(cluster)


def test_a_dependency_that_is_down_is_a_gap() -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with LiveCluster(**SMALL, dependencies={"db": f"x://me:sesame@127.0.0.1:{closed.getsockname()[1]}"}) as live:
            assert not is_answered(live, "a")
    assert "dependency db could not be reached at 127.0.0.1:" in gaps_of(live)
    assert "sesame" not in gaps_of(live)


def test_neither_traffic_nor_a_password_is_stored(cluster: LiveCluster, tmp_path: Path) -> None:
    assert is_answered(cluster, "confidential")
    command = cluster.plan.deployment.services[0].command._replace(words=["echo", "{db}", "open/sesame"], output=None)
    assert cluster.supervise(command, [1]).wait(60)
    result = cluster.result()
    assert result.data["application"]["output"] == [
        cluster.address_of("db", 1).replace("open%2Fsesame", "***") + " ***"
    ]
    result.store(tmp_path, "run", with_records=True)
    files = [one for one in tmp_path.rglob("*") if one.is_file()]
    content = b"".join(gzip.decompress(one.read_bytes()) if one.suffix == ".gz" else one.read_bytes() for one in files)
    assert [word in content for word in (b"app-dependency-call", b"confidential", b"sesame")] == [True, False, False]


def test_a_fault_needs_a_known_dependency(cluster: LiveCluster) -> None:
    with pytest.raises(InputError, match="did you mean cache"):
        cluster.inject("refuse-calls cach")
    with LiveCluster(**SMALL) as live, pytest.raises(InputError, match="has no dependency"):
        live.inject("dependency-down")


def test_a_command_serves_for_one_run() -> None:
    script = "import socket, time; server = socket.create_server(('127.0.0.1', {port})); time.sleep(600)"
    with LiveCluster(**SMALL, dependencies={"db": {"command": shlex.join([sys.executable, "-c", script])}}) as live:
        assert is_listening(address := read_address(live.variables["FENCEPOST_DEPENDENCY_DB"]))
    assert not is_listening(address)
    with pytest.raises(InputError, match=r"dependency.db: the command exited with code 3 \(its last line: no disk\)"):
        LiveCluster(**SMALL, dependencies={"db": {"command": "echo no disk; exit 3"}})


@pytest.mark.parametrize(
    ("text", "place"),
    [
        ("[::1]:5", "[::1]:5"),
        ("postgresql+asyncpg://me:se@same@db/shop", "db:5432"),
        ("jdbc:postgresql://db:6/shop?password=se@same", "db:6"),
        ("redis://:se%40same@db", "db:6379"),
    ],
)
def test_the_forms_of_an_address(text: str, place: str) -> None:
    address = read_address(text)
    assert (str(address), "same" in repr(address), "se@same" in address.secrets) == (place, False, "same" in text)


@pytest.mark.parametrize(
    ("name", "table", "words"),
    [
        ("db", "localhost", "needs a port"),
        ("db", "postgresql://me:sesame@one,two/shop", "one host"),
        ("db", "postgresql://me:12/sesame@db/shop", "percent-encode"),
        ("db", {}, "address: it is missing"),
        ("db", {"url": "a:1"}, "did you mean address"),
        ("db", {"variable": "NO_SUCH_URL"}, "NO_SUCH_URL is not set"),
        ("my-db", "a:1", "small letters"),
        ("bootstrap", "a:1", "another placeholder"),
    ],
)
def test_a_wrong_dependency_is_refused(name: str, table: object, words: str) -> None:
    with pytest.raises(InputError, match=words) as raised:
        read_dependencies({name: table})
    assert "sesame" not in str(raised.value)


def test_a_scenario_runs_for_each_dependency_that_is_called() -> None:
    deployment = describe({"dependencies": {"db": "a:1", "cache": "a:2"}})
    profile = Profile({}, steps={("application:working", 0): 9, ("application:calling:db", 0): 9})
    found = aimed(Schedule("lost-answer", []), deployment, profile)
    assert [(one.aim.label, why) for one, why in found] == [("db", None), ("cache", "it does not call cache")]
    assert aimed(Schedule("lost-answer", [], aim=ScenarioAim("db")), deployment, profile) == found[:1]


def test_a_service_outside_kafka_is_hit_at_its_calls() -> None:
    profile = Profile({}, steps={("application:calling:db", 0): 9})
    [(schedule, why)] = aimed(Schedule("lost-answer", []), describe({"dependencies": {"db": "a:1"}}), profile)
    assert (SCENARIOS["lost-answer"].point(schedule.aim), why) == ("application:calling:db", None)


@pytest.mark.parametrize(("called", "kinds"), [((), set()), (("db",), {"refuse-calls", "slow-calls", "lose-answers"})])
def test_random_faults_hit_what_is_called(called: tuple[str, ...], kinds: set[str]) -> None:
    profile, allowed = Profile({"application:fetched": 9}, dependencies=called), application_kinds("all", "kraft")
    faults = [one for seed in range(30) for one in generate_faults(Stream(seed, "test"), profile, allowed, True, 10**7)]
    assert {fault.kind for fault in faults if fault.dependency} == kinds


def test_calls_that_look_alike_each_lose_an_answer() -> None:
    places, sizes, lost, left = CallPlaces(), Sizes(40, 16), [], []
    for _ in range(5):
        for call in ("put", "post", "log"):
            if places.is_untried(sizes):
                places.note_answer(sizes, is_lost=True)
                lost.append(call)
            places.note_answer(sizes, is_lost=False)
        places.begin_work(has_committed=True)
        left.append(places.not_hit())
    assert (sorted(lost), left[0], left[-1]) == (["log", "post", "put"], ["1", "3"], [])


@pytest.mark.parametrize("name", [name for name, kind in KINDS.items() if kind.plane in CLIENT_PLANES])
def test_the_example_of_a_kind_for_applications_begins(cluster: LiveCluster, name: str) -> None:
    cluster.inject(KINDS[name].example)
    with cluster.server.locked() as execution:
        assert execution.injector.fired == [0]


def test_the_example_of_retention_needs_a_consumer(cluster: LiveCluster) -> None:
    with pytest.raises(InputError, match="no application has two records left"):
        cluster.inject(KINDS["retention"].example)


def test_a_live_cluster_repeats_a_line(cluster: LiveCluster) -> None:
    cluster.inject("slow-calls db by 1ms..9ms every 5s 3 times")
    with cluster.server.locked() as execution:
        assert [fault.is_plain for fault in execution.spec.schedule] == [True] * 3
