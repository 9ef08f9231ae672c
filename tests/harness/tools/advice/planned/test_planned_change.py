"""`advise --planned`, and the files of a migration in progress."""

import json

import pytest
from advising.cluster_forms import STATEFUL_SET
from advising.planned_files import (
    ENSEMBLE,
    GROWN,
    MIGRATING,
    SLOWER,
    SMALL,
    change_of,
    chart,
    compose,
    folder,
    hybrid,
    kraft,
    on_zookeeper,
    rehearsed,
    strimzi,
)

SOAK = pytest.mark.soak


@pytest.fixture(autouse=True)
def _in_folder(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)


def test_a_harmless_change_passes_with_crashes(command):
    code, answer = rehearsed(command, SMALL, [SMALL[0] + SLOWER, SMALL[1]])
    assert (code, answer["failures"]) == (0, []), answer
    assert [(step["action"], step["crashes"] > 1) for step in answer["steps"]] == [
        ("restart node 1 (replica.lag.time.max.ms)", True)
    ]


@pytest.mark.parametrize(
    ("today", "planned", "step", "harm"),
    [
        pytest.param(SMALL, GROWN, 1, "splits", marks=SOAK, id="three static voters"),
        pytest.param(chart(1), chart(3), 1, "splits", marks=SOAK, id="three pods"),
        pytest.param(SMALL, [SMALL[0] + "log.dirs=/new\n", SMALL[1]], 1, "loses data", id="new folder"),
        pytest.param(SMALL, [kraft(7, 101), SMALL[1]], 1, "stays down", id="new node id"),
        pytest.param(compose("a", "a"), compose("a", "a", "b"), 1, "stays down", id="new cluster id"),
        pytest.param(
            [on_zookeeper(1)],
            [on_zookeeper(1).replace("=z1", "=a,b,c,d,z1")],
            1,
            "splits",
            marks=SOAK,
            id="four ZooKeepers",
        ),
        pytest.param([on_zookeeper(1)], [kraft(1, 3000)], 3, "loses data", marks=SOAK, id="KRaft without a migration"),
    ],
)
def test_a_harmful_change_fails_at_its_step(command, today, planned, step, harm):
    code, answer = rehearsed(command, today, planned)
    assert (code, [(failure["step"], failure["harm"]) for failure in answer["failures"][:1]]) == (1, [(step, harm)]), (
        answer
    )


@SOAK
def test_compose_recreates_its_containers_at_once(command):
    today = compose("a", "a")
    code, answer = rehearsed(
        command, today, [compose("a", "a", "a")[0].replace('"CLUSTER_ID', '"KAFKA_NUM_PARTITIONS": 2, "CLUSTER_ID')]
    )
    assert (code, answer["steps"][0]["action"], answer["failures"]) == (0, "stop node 1 and node 2", []), answer


@SOAK
@pytest.mark.parametrize(("options", "expected"), [((), 0), (("--must-roll-back",), 1)])
def test_files_alone_cannot_undo_the_take_over(command, options, expected):
    code, answer = rehearsed(
        command, [hybrid(1), on_zookeeper(2), MIGRATING], [hybrid(1), hybrid(2), MIGRATING], *options
    )
    assert (code, [failure["harm"] for failure in answer["failures"]]) == (expected, ["cannot go back"]), answer


@SOAK
def test_the_end_of_a_migration_cannot_go_back(command):
    brokers = [kraft(1, 3000), kraft(2, 3000)]
    code, answer = rehearsed(command, [*brokers, MIGRATING], [*brokers, kraft(3000, 3000)])
    assert (code, "after step 6 the cluster cannot go back" in answer["headline"]) == (0, True), answer


def test_another_volume_does_not_pass(command):
    code, answer = rehearsed(command, compose("a", "a"), [compose("a", "a")[0].replace("./2:", "./new:")])
    assert (code, "the change of a volume is not simulated" in answer["doubts"][0]) == (2, True)


@pytest.mark.parametrize("added", ["", "ssl.key.password=hunter2\n"])
def test_a_change_that_is_not_simulated_does_not_pass(command, added):
    code, answer = rehearsed(command, SMALL, [SMALL[0] + added, SMALL[1]])
    assert (code, "hunter2" in str(answer)) == (2, False)


@pytest.mark.parametrize(
    ("files", "next_step", "code", "phrase"),
    [
        ([on_zookeeper(1), on_zookeeper(2), MIGRATING], 2, 0, "READY"),
        ([hybrid(1), hybrid(2), MIGRATING], 3, 0, "READY"),
        ([hybrid(1), kraft(2, 3000), MIGRATING], 4, 0, "READY"),
        ([kraft(1, 3000), MIGRATING], 5, 0, "READY"),
        ([hybrid(1), kraft(2, 3000)], 4, 2, "controllers are missing"),
        ([hybrid(1), on_zookeeper(2)], 3, 1, "restart node 2 with zookeeper.metadata.migration.enable"),
        ([hybrid(1), MIGRATING.replace("2181/kafka", "2181")], 3, 1, "chroot"),
        ([hybrid(1), MIGRATING.replace(ENSEMBLE, "")], 3, 1, "zookeeper.connect"),
        ([hybrid(1), kraft(2, 3000), kraft(3000, 3000)], 4, 1, "refuses the brokers on ZooKeeper"),
        ([on_zookeeper(1) + "inter.broker.protocol.version=3.3", MIGRATING], 2, 1, "below 3.4"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
@pytest.mark.slow
def test_the_files_of_a_migration_show_its_next_step(command, files, next_step, code, phrase):
    status, printed, _ = command("advise", "--migration", "--json", "--cluster-file", folder("nodes", files))
    assert (status, json.loads(printed)["next_step"], phrase in printed) == (code, next_step, True), printed


def test_another_volume_claim_does_not_pass(command):
    code, answer = rehearsed(command, [STATEFUL_SET], [STATEFUL_SET.replace("name: data", "name: fresh")])
    assert code == 2
    assert any("the change of a volume is not simulated" in doubt for doubt in answer["doubts"])


THREADS = "{offsets.topic.replication.factor: 1, num.io.threads: 16}"


@pytest.mark.parametrize(
    ("today", "planned", "untested"),
    [
        (SMALL, [SMALL[0] + "message.max.bytes=100\n", SMALL[1]], "message.max.bytes"),
        (SMALL, [SMALL[0] + "offsets.retention.minutes=1\n", SMALL[1]], "offsets.retention.minutes"),
        (strimzi(), strimzi("  jvmOptions: {-Xmx: 2g}\n", config=THREADS), "kafkanodepool.shop.spec.jvmOptions.-Xmx"),
        (compose("a", "a"), [compose("a", "a")[0].replace('"image"', '"user": "7", "image"', 1)], "services.c1.user"),
    ],
    ids=["not modelled", "modelled but not met", "beside a harmless setting", "not read"],
)
def test_an_untested_difference_is_named_and_prevents_a_pass(today, planned, untested):
    change = change_of(today, planned)
    assert change.differences.untested == [untested]
    assert any(untested in doubt for doubt in change.doubts)


TOPIC = "---\napiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaTopic\nmetadata: {name: orders}\nspec: {replicas: 1}\n"
LISTENERS = "{offsets.topic.replication.factor: 1, inter.broker.listener.name: OTHER}"


@pytest.mark.parametrize(
    ("today", "planned", "phrase"),
    [
        ([on_zookeeper(1)], [on_zookeeper(1).replace("z1:2181", "z1:2182") + SLOWER], "ZooKeeper server's address"),
        (strimzi(), strimzi(config=LISTENERS), "inter.broker.listener.name"),
        ([strimzi()[0] + TOPIC], strimzi(config=THREADS), "the topic orders"),
        (compose("a", "a"), ["4.1.0".join(compose("a", "a", "a")[0].rsplit("4.0.0", 1))], "services.c3.image"),
    ],
    ids=["port", "listener of pods", "deleted topic", "image of a new node"],
)
def test_a_difference_that_no_simulated_node_shows_leaves_a_doubt(today, planned, phrase):
    assert any(phrase in doubt for doubt in change_of(today, planned).doubts)


def with_count(kind: str, replicas: int) -> str:
    head = f"---\napiVersion: kafka.strimzi.io/v1beta2\nkind: {kind}\nmetadata: {{name: more}}\n"
    own = "  roles: [broker]\n  storage: {type: persistent-claim}\n" if kind == "KafkaNodePool" else ""
    return f"{head}spec:\n  replicas: {replicas}\n{own}"


def of_last_service(files: list[str], key: str, added: str) -> list[str]:
    return [f"{added}, {key}".join(files[0].rsplit(key, 1))]


POOL, ADDRESS = with_count("KafkaNodePool", 1), '"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://c2:9092"'
TWO = of_last_service(compose("a", "a"), '"CLUSTER_ID"', ADDRESS)
THREE = [
    compose("a", "a", "a")[0].replace('"KAFKA_PROCESS_ROLES": "broker"', f'{ADDRESS}, "KAFKA_PROCESS_ROLES": "broker"')
]
COMBINED = kraft(1, 1).replace("=controller\nlisteners=", "=broker,controller\nlisteners=PLAINTEXT://:9092,")
PINNED = {"image": "quay.io/strimzi/kafka:0.45.0-kafka-3.9.1", "metadataVersion": "3.9-IV0"}


@pytest.mark.parametrize(
    ("today", "planned", "untested"),
    [
        (
            [strimzi()[0] + with_count("KafkaConnect", 3)],
            [strimzi()[0] + with_count("KafkaConnect", 0) + POOL],
            [],
        ),
        (strimzi(), [strimzi()[0] + POOL + "  jvmOptions: {-Xmx: 8m}\n"], ["kafkanodepool.more.spec.jvmOptions.-Xmx"]),
        (strimzi(), [strimzi()[0] + POOL], []),
        (compose("a", "a"), of_last_service(compose("a", "a", "a"), '"image"', '"user": "7"'), ["services.c3.user"]),
        ([COMBINED], [COMBINED, kraft(2, 1) + "message.max.bytes=100\n"], ["message.max.bytes"]),
        (TWO, THREE, ["advertised.listeners"]),
        (strimzi(), [strimzi()[0] + "  cruiseControl: {}\n"], ["kafka.shop.spec.cruiseControl"]),
        (strimzi(config="{}"), strimzi(config="{num.io.threads: 16}"), []),
        (
            strimzi(**PINNED),
            strimzi(version="4.1.1", **PINNED),
            ["version beside an image that does not name that release"],
        ),
    ],
    ids=[
        "another count",
        "new pool",
        "pool like today's",
        "new service",
        "first of its role",
        "copied address",
        "empty mapping",
        "filled mapping",
        "pinned image",
    ],
)
def test_no_difference_hides_behind_one_that_is_rehearsed(today, planned, untested):
    assert change_of(today, planned).differences.untested == untested


@pytest.mark.parametrize(("release", "is_refused"), [("4.1.1", False), ("4.2.0", True)])
def test_the_planned_release_must_start_with_the_files(release, is_refused):
    today = compose("a", "a")[0].replace('/var/lib/kafka",', '/var/lib/kafka,",')
    found = change_of([today], [today.replace("4.0.0", release)]).contradictions
    assert ["Kafka 4.2.0 does not start" in text for text in found] == [True] * is_refused


def test_a_harmless_setting_and_a_new_node_leave_no_doubt():
    change = change_of(strimzi(), strimzi(config=THREADS))
    assert (change.differences.harmless, change.doubts) == (["num.io.threads"], [])
    assert change_of(compose("a", "a"), compose("a", "a", "a")).doubts == []


def test_a_shorter_retention_does_not_pass_even_if_the_user_accepts_untested_settings(command):
    code, answer = rehearsed(command, SMALL, [SMALL[0] + "log.retention.ms=168\n", SMALL[1]], "--assume=all-input-read")
    assert (code, "falls from 7 days to 168 ms" in answer["doubts"][0]) == (2, True), answer


@pytest.mark.parametrize(("release", "is_refused"), [("3.2", True), ("3.9", False)])
def test_the_planned_minimum_is_checked_against_todays_replicas(release, is_refused):
    today = [on_zookeeper(node) for node in (1, 2, 3)]
    planned = [file + "default.replication.factor=3\nmin.insync.replicas=2\n" for file in today]
    found = change_of(today, planned, kafka_version=release).contradictions
    assert any("no consumer group can work" in text for text in found) == is_refused


def test_a_roll_that_strimzi_does_otherwise_is_unknown(command):
    code, answer = rehearsed(command, strimzi(), [strimzi()[0].replace("replicas: 1", "replicas: 3")])
    assert (code, answer["steps"], "Strimzi has its own steps" in answer["doubts"][0]) == (2, [], True)


def test_a_switch_to_kraft_in_place_is_explained_without_steps(command):
    code, answer = rehearsed(command, [on_zookeeper(1)], [COMBINED])
    assert (code, answer["steps"], "left behind in ZooKeeper" in answer["obstacles"][-1]) == (1, [], True)


@SOAK
def test_the_removal_of_the_only_copy_of_some_offsets_fails(command):
    today = [kraft(node, 101).replace("offsets", "default.replication.factor=3\noffsets") for node in (101, 1, 2, 3, 4)]
    assert rehearsed(command, today, today[:-1])[0] == 1


def steps_of(change) -> list[str]:
    return [step.words for step in change.steps.values()]


RAISED = "upgrade-feature metadata.version=4.1-IV1"


@pytest.mark.parametrize(
    ("today", "planned", "steps"),
    [
        (strimzi(), strimzi(version="4.1.1"), ["restart 1 on 4.1.1", RAISED]),
        (strimzi(), strimzi(version="4.1.1", metadataVersion="3.9-IV0"), ["restart 1 on 4.1.1"]),
        (strimzi(version="4.1.1", metadataVersion="3.9"), strimzi(version="4.1.1"), [RAISED]),
        (
            strimzi(version="4.1.1", metadataVersion="4.0"),
            strimzi(version="4.0.1"),
            ["restart 1 on 4.0.1"],
        ),
        (compose("a", "a"), [compose("a", "a")[0].replace("4.0.0", "4.1.1", 1)], ["stop 1", "start 1 on 4.1.1"]),
        (
            compose("a", "a"),
            [compose("a", "a")[0].replace("4.0.0", "4.1.1")],
            ["stop 1, 2", "start 1 on 4.1.1", "start 2 on 4.1.1"],
        ),
    ],
    ids=["Strimzi raises the level", "pinned", "no longer pinned", "downgrade", "one of two images", "image"],
)
def test_an_upgrade_is_derived_from_the_files(today, planned, steps):
    change = change_of(today, planned)
    assert (steps_of(change), change.doubts, change.open_return) == (steps, [], None)


@pytest.mark.parametrize(
    ("today", "planned", "phrase"),
    [
        (strimzi(version="3.7.0"), strimzi(version="3.8.0"), "the release from 3.7.0 to 3.8.0"),
        (strimzi(version="3.8.0"), strimzi(version="4.0.0"), "4.0-IV3 (which cannot be undone)"),
        (compose("a", "a"), [compose("a", "a")[0].replace("4.0.0", "3.9.1")], "the release from 4.0.0 to 3.9.1"),
        (compose("a", "a"), [compose("a", "a")[0].replace("4.0.0", "latest", 1)], "from 4.0.0 to unknown"),
    ],
    ids=["older releases", "older level", "downgrade at an unknown level", "one image without a release"],
)
def test_an_upgrade_that_is_not_simulated_leaves_a_doubt(today, planned, phrase):
    assert any(phrase in doubt for doubt in change_of(today, planned).doubts)


@SOAK
@pytest.mark.parametrize(("pinned", "code"), [({}, 1), ({"metadataVersion": "3.9-IV0"}, 0)])
def test_an_upgrade_goes_back_only_before_its_level_is_raised(command, pinned, code):
    status, answer = rehearsed(command, strimzi(), strimzi(version="4.1.1", **pinned), "--must-roll-back")
    assert (status, f"after step 2 ({RAISED})" in answer["headline"]) == (code, not pinned), answer


@SOAK
@pytest.mark.parametrize(("options", "code"), [((), 0), (("--must-roll-back",), 2)])
def test_the_rollback_of_a_chart_that_may_raise_the_level_is_unknown(command, options, code):
    today, planned = ([chart(1)[0].replace("3.8.0", tag)] for tag in ("4.0.0", "4.1.0"))
    status, answer = rehearsed(command, today, planned, "--assume=right-guesses", *options)
    assert (status, "whether the deployment raises" in str(answer)) == (code, True), answer
