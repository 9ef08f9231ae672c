"""`advise --planned` and `--migration` pass only what their runs and the checks of the files have shown."""

import json
from pathlib import Path

import pytest
from advising.cluster_forms import STATEFUL_SET
from advising.planned_files import (
    MIGRATING,
    SLOWER,
    SMALL,
    change_of,
    chart,
    compose,
    folder,
    hybrid,
    on_zookeeper,
    rehearsed,
    strimzi,
)

from fencepost.checkers.kafka.procedures.durability import SettingChange
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.reading.combined import read_cluster_files
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.planned.effects import Effects, writes_check
from fencepost.harness.tools.advice.planned.migration_progress import migrating_releases

MIN_ISR = "min.insync.replicas"


@pytest.fixture(autouse=True)
def _in_folder(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)


def beside(name: str, *contents: bytes) -> None:
    for side, content in zip(("today", "planned"), contents, strict=True):
        Path(folder(side, []), name).write_bytes(content)


def with_service(**service: object) -> list[str]:
    project = json.loads(compose("a", "a")[0])
    project["services"]["other"] = service
    return [json.dumps(project, indent=1)]


def statuses(answer: dict) -> dict[str, str]:
    return {claim["kind"]: claim["status"] for claim in answer["claims"]}


@pytest.mark.parametrize(
    ("name", "planned", "is_untested"),
    [
        ("zoo.cfg", b"dataDir=/b", True),
        ("zoo.cfg", b"dataDir=/a", False),
        ("a.jks", b"\0", True),
        (".gitignore", b"", False),
    ],
)
def test_a_skipped_file_that_differs_is_untested(name, planned, is_untested):
    beside(name, b"dataDir=/a", planned)
    change = change_of([on_zookeeper(1)], [on_zookeeper(1) + SLOWER])
    assert change.differences.untested == [f"the unread file {name}"] * is_untested


@pytest.mark.parametrize(
    ("more", "is_listed"),
    [
        ({}, True),
        ({"command": "kafka-topics --delete --topic a"}, False),
        ({"volumes": ["./2:/data"]}, False),
        ({"volumes_from": ["c2"]}, False),
    ],
)
def test_another_service_is_only_listed_unless_it_can_act_on_the_cluster(more, is_listed):
    found = change_of(with_service(image="postgres:17"), with_service(image="postgres:18", **more)).differences
    assert (found.other_services, bool(found.untested)) == (["other"] * is_listed, not is_listed)


@pytest.mark.parametrize(("image", "is_listed"), [("postgres", True), ("quay.io/strimzi/operator", False)])
def test_another_workload_is_only_listed_unless_it_is_the_operator(image, is_listed):
    head = "---\napiVersion: apps/v1\nkind: Deployment\nmetadata: {name: other}\n"
    head += "spec:\n template:\n  spec:\n   containers:\n"
    found = change_of(*([f"{strimzi()[0]}{head}   - image: {image}:{tag}\n"] for tag in (1, 2))).differences
    assert (found.other_services, bool(found.untested)) == (["other"] * is_listed, not is_listed)


def test_variables_of_compose_count_where_they_are_used():
    beside(".env", b"TAG=4.0.0\nDB=17\n", b"TAG=4.1.1\nDB=18\n")
    text = with_service(image="postgres:${DB}")[0].replace("4.0.0", "${TAG}").encode()
    beside("compose.yaml", text, text)
    change = change_of([], [])
    assert (change.doubts, change.differences.other_services, len(change.steps)) == ([], ["other"], 3)


@pytest.mark.parametrize(
    ("voters", "is_untested"),
    [("2@bus-2:9093", True), ("2@bus-2:9093,3@bus-3:9093", False), ("2@typo:9093,3@bus-3:9093", True)],
)
def test_a_new_pod_does_not_hide_its_list_of_voters(voters, is_untested):
    planned = STATEFUL_SET.replace("replicas: 3", "replicas: 4").replace("2@bus-2:9093", voters)
    doubts = change_of([STATEFUL_SET], [planned]).doubts
    assert any("controller.quorum.voters" in doubt for doubt in doubts) == is_untested


def test_an_added_log_directory_is_untested():
    change = change_of(SMALL, [SMALL[0] + "log.dirs=/var/lib/kafka,/more\n", SMALL[1]])
    assert change.differences.untested == ["log.dirs"]


@pytest.mark.slow
def test_a_node_exits_if_its_metadata_log_is_left_behind(command):
    code, answer = rehearsed(command, SMALL, [SMALL[0] + "metadata.log.dir=/meta\n", SMALL[1]])
    assert (code, statuses(answer)["procedure"]) == (1, "violated")
    assert "metadata log is in /var/lib/kafka" in answer["failures"][0]["message"]


@pytest.mark.slow
def test_a_roll_that_blocks_writes_fails_its_gate(command):
    code, answer = rehearsed(command, SMALL, [SMALL[0] + SLOWER, SMALL[1]], "--must-stay-writable")
    assert (code, statuses(answer)["writable"], answer["steps"][0]["blocks_writes"]) == (1, "violated", True)
    assert "downtime is scaled by 10" in str(answer["notes"])


@pytest.mark.parametrize(
    ("own", "ignored", "found"), [((), None, (0, 0)), (((MIN_ISR, "3"),), None, (1, 0)), ((), "3", (0, 1))]
)
def test_the_writes_of_topics_that_no_run_has_are_calculated(own, ignored, found):
    effects = Effects(settings=[SettingChange(MIN_ISR, "2", "2", 1, "", ignored)], stops=[1])
    check = writes_check(RunSpec(seed=1, draws_cluster=False), [DescribedTopic("ledger", 1, 3, own)], effects, ())
    assert (len(check.obstacles), len(check.doubts)) == found


def test_strimzi_refuses_a_version_below_todays_level():
    change = change_of(strimzi(version="4.1.1"), strimzi(version="4.0.1", metadataVersion="4.0"))
    assert (change.moves, "restarts nothing" in change.contradictions[0]) == ([], True)


def test_strimzi_restarts_the_active_controller_last():
    change = change_of(*([strimzi(version=one)[0].replace("replicas: 1", "replicas: 3")] for one in ("4.1.0", "4.1.1")))
    first, *others = sorted(change.roll.ids.values())
    assert [move.steps[0].nodes[0] for move in change.roll.with_last(change.moves, first)] == [*others, first]


def test_the_roll_of_a_managed_service_is_not_known(command):
    text = b'resource "aws_msk_cluster" "a" {\n kafka_version = "3.6.0"\n number_of_broker_nodes = 3\n}\n'
    beside("main.tf", text, text.replace(b"3.6.0", b"3.9.x"))
    code, _, error = command("advise", "today", "--planned", "planned")
    assert (code, "does not know its steps" in error) == (254, True)


@pytest.mark.parametrize(
    ("releases", "obstacle", "note"),
    [
        (("3.9.1", "3.9.1", "3.9.1"), "", ""),
        (("3.9.1", None, "3.9.1"), "", "Kafka 3.9 is assumed for 1.properties"),
        (("3.9.1", "3.2", "3.9.1"), "Kafka 3.2 has no migration", ""),
        (("3.9.1", "3.9.1", "4.0.0"), "Kafka 4.0.0 has no ZooKeeper mode", ""),
        (("3.9.1", "3.7.0", "3.9.1"), "only one inter.broker.protocol.version", ""),
        (("3.9.1", "3.9.1", "3.7.0"), "2.properties lacks", ""),
    ],
)
def test_each_nodes_release_must_be_able_to_migrate(releases, obstacle, note):
    files = read_cluster_files([Path(folder("nodes", [hybrid(1), hybrid(2), MIGRATING]))])
    files.node_releases = dict(zip(dict(files.nodes), releases, strict=True))
    check = migrating_releases(files)
    for phrase, found in ((obstacle, check.obstacles), (note, check.notes)):
        assert [phrase in sentence for sentence in found] == [True] * bool(phrase)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "code", "claim", "status"),
    [
        ((), 2, "input", "open"),
        (("--assume=all-input-read",), 0, "procedure", "held"),
        (("--kafka-version=2.8",), 1, "release", "violated"),
    ],
)
def test_a_migration_is_ready_only_if_all_claims_hold(command, options, code, claim, status):
    lines = "offsets.commit.required.acks=1\nauthorizer.class.name=kafka.security.authorizer.AclAuthorizer\n"
    files = folder("nodes", [on_zookeeper(1) + lines])
    found, printed, _ = command("advise", files, "--migration", "--partitions=1", "--jobs=1", "--json", *options)
    answer = json.loads(printed)
    assert (found, answer["ready"], statuses(answer)[claim]) == (code, code == 0, status), answer["doubts"]


@pytest.mark.parametrize(
    ("name", "usual", "other"),
    [
        ("num.replica.fetchers", 4, 0),
        ("metrics.recording.level", "DEBUG", "WARN"),
        ("group.initial.rebalance.delay.ms", 10_000, 10_001),
    ],
)
def test_a_setting_is_harmless_only_with_a_usual_value(name, usual, other):
    changes = [change_of([on_zookeeper(1)], [f"{on_zookeeper(1)}{name}={value}\n"]) for value in (usual, other)]
    assert [change.differences.untested for change in changes] == [[], [name]]


@pytest.mark.parametrize(("minimum", "doubts"), [("1", 0), ("3", 1)])
def test_a_planned_transaction_log_needs_a_spare_replica(minimum, doubts):
    effects = Effects(settings=[SettingChange("transaction.state.log.min.isr", "2", minimum, 1, "")], stops=[1])
    assert len(writes_check(RunSpec(seed=1, draws_cluster=False), [], effects, ()).doubts) == doubts


@pytest.mark.parametrize(("storage", "action"), [("ephemeral", "format"), ("persistent-claim", "restart")])
def test_a_replaced_pod_on_ephemeral_storage_loses_its_disk(storage: str, action: str) -> None:
    today, planned = (
        [text.replace("persistent-claim", storage) for text in strimzi(version=one)] for one in ("4.1.1", "4.2.0")
    )
    assert next(iter(change_of(today, planned).steps.values())).action == action


@pytest.mark.parametrize("mirrored", ["today", "planned"])
def test_an_overlay_that_only_one_side_shows_to_be_the_charts_is_read_on_both(mirrored: str) -> None:
    for side in ("today", "planned"):
        image = "image:\n  repository: mirror/broker\n" * (side == mirrored)
        Path(folder(side, []), "values-site.yaml").write_text(
            f"kraft:\n  enabled: true\nbroker:\n  replicaCount: 2\n{image}"
        )
    change = change_of(chart(3), chart(3))
    assert len(change.roll.ids) == 5
    assert "stop" not in [step.action for step in change.steps.values()]


def test_a_pod_that_gives_up_its_volume_loses_its_disk() -> None:
    planned = [text.replace("persistent-claim", "ephemeral") for text in strimzi(version="4.2.0")]
    assert next(iter(change_of(strimzi(version="4.1.1"), planned).steps.values())).action == "format"
