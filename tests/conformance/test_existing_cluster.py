"""`fencepost real kafka --bootstrap-server` on one real node: logins, rights, codecs, signals and cleanup."""

import gc
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pytest
from kafka import KafkaAdminClient, TopicPartition
from kafka.admin import (
    ACL,
    ACLFilter,
    ACLOperation,
    ACLPermissionType,
    ACLResourcePatternType,
    ResourcePattern,
    ResourcePatternFilter,
    ResourceType,
)
from real_side.secured_node import KEY_PASSWORD, MODULE, PASSWORD, VERSION, SecuredNode, secured_node
from sequences.settings import jars_or_skip
from suite.documents import DOCS, assert_as_shown

from docs.transcripts import follow
from fencepost.harness.engines.servers.connection.bootstrap import LoginRefused, connect
from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.failures import RequestFailed
from fencepost.harness.engines.servers.connection.security import security_arguments
from fencepost.harness.tools.real_time.kafka.clients.admin import AdminOperations
from fencepost.histories.errors import InputError
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.configuration.properties_file import parse_properties

pytestmark = pytest.mark.conformance

#: Long enough for a busy machine.
_PATIENCE_S = 400
_FOREIGN = "payroll-of-others"
_TOPIC_RIGHTS = ("CREATE", "WRITE", "READ", "DESCRIBE_CONFIGS", "DELETE")
#: User -> rights on topics and on groups. `prefixed` has the minimum that the manual names.
_RIGHTS = {
    "prefixed": (_TOPIC_RIGHTS, ("READ", "DELETE")),
    "nodelete": (_TOPIC_RIGHTS[:-1], ("READ",)),
    "groupless": (("ALL",), ()),
}


@pytest.fixture(scope="module")
def kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecuredNode]:
    jars_or_skip(VERSION)
    with secured_node(tmp_path_factory.mktemp("stores")) as running:
        yield running


@pytest.fixture(scope="module")
def admin(kafka: SecuredNode) -> Iterator[KafkaAdminClient]:
    with closing(KafkaAdminClient(bootstrap_servers=kafka.plain, bootstrap_timeout_ms=_PATIENCE_S * 1_000)) as client:
        client.create_topics({_FOREIGN: {"num_partitions": 1, "replication_factor": 1}})
        assert not client.create_acls(
            [
                ACL(
                    f"User:{user}",
                    "*",
                    ACLOperation[right],
                    ACLPermissionType.ALLOW,
                    ResourcePattern(kind, "fencepost-", ACLResourcePatternType.PREFIXED),
                )
                for user, rights in _RIGHTS.items()
                for kind, own in zip((ResourceType.TOPIC, ResourceType.GROUP), rights, strict=True)
                for right in own
            ]
        )["failed"]
        yield client


def _login(user: str, password: str = PASSWORD, mechanism: str = "PLAIN") -> str:
    return (
        f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n"
        f"sasl.jaas.config={MODULE} username='{user}' password='{password}';\n"
    )


@contextmanager
def _started(folder: Path, kafka: SecuredNode, user: str, *arguments: str) -> Iterator[subprocess.Popen[str]]:
    (folder / "client.properties").write_text(_login(user))
    by_sasl = ["--bootstrap-server", kafka.sasl, "--command-config", "client.properties"]
    command = [
        sys.executable,
        "-m",
        "fencepost",
        "real",
        "kafka",
        *([] if "--bootstrap-server" in arguments else by_sasl),
        "--clients",
        "3",
        "--rate",
        "30",
        "--json",
        *arguments,
    ]
    with subprocess.Popen(
        command,
        cwd=folder,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def _ended(process: subprocess.Popen[str], code: int) -> tuple[dict[str, Any], str]:
    out, err = process.communicate(timeout=_PATIENCE_S)
    assert process.returncode == code, (err, out and json.loads(out)["evidence"], out and json.loads(out)["violations"])
    return json.loads(out or "{}"), err


def _run(folder: Path, kafka: SecuredNode, user: str, code: int, *arguments: str) -> tuple[dict[str, Any], str]:
    with _started(folder, kafka, user, "--duration", "6s", *arguments) as process:
        return _ended(process, code)


def _names(admin: KafkaAdminClient) -> list[str]:
    """Return the names of the topics, groups and ACLs that runs have left."""
    acls, _ = admin.describe_acls(
        ACLFilter(
            None,
            None,
            ACLOperation.ANY,
            ACLPermissionType.ANY,
            ResourcePatternFilter(ResourceType.ANY, None, ACLResourcePatternType.LITERAL),
        )
    )
    names = [
        *admin.list_topics(),
        *(group["group_id"] for group in admin.list_groups()),
        *(acl.resource_pattern.resource_name for acl in acls),
    ]
    return sorted(name for name in names if name.startswith("fencepost-"))


def _until(condition: Callable[[], Any], process: subprocess.Popen[str]) -> None:
    deadline_s = time.monotonic() + _PATIENCE_S
    while not condition():
        assert process.poll() is None
        assert time.monotonic() < deadline_s
        time.sleep(0.1)


@pytest.mark.parametrize(
    ("user", "codec"), [("admin", "lz4"), pytest.param("prefixed", "snappy", marks=pytest.mark.exhaustive)]
)
def test_an_existing_node_is_valid_and_left_unchanged(
    kafka: SecuredNode, admin: KafkaAdminClient, tmp_path: Path, user: str, codec: str
) -> None:
    (tmp_path / "producer.properties").write_text(f"compression.type={codec}\n")
    report, _ = _run(tmp_path, kafka, user, 0, "--producer-properties", "producer.properties")
    assert (report["mode"], report["left_behind"], _names(admin)) == ("kraft", [], [])
    assert {"produce ok", "commit-offsets ok", "final-read ok"} < set(report["coverage"]["operations"])
    assert ("create-acl ok" in report["coverage"]["operations"]) == (user == "admin")
    stored = "".join(file.read_text() for file in (tmp_path / report["run_directory"]).iterdir() if file.is_file())
    assert PASSWORD not in stored
    assert _FOREIGN not in stored


def test_the_how_to(
    kafka: SecuredNode, admin: KafkaAdminClient, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("BROKERS", kafka.plain)
    (tmp_path / "kafka-1.pid").write_text(str(kafka.pid))
    # The pause may or may not outlast a consumer's session.
    races = {
        "--pause": [
            "VALID: 1 run with 1 fault ... not tried: one broker; use three ... consumer groups held ..."
            " real kafka, 1 broker, 6 clients, at 127.0.0.1:29023 ..."
        ]
    }
    try:
        assert_as_shown(follow(DOCS / "clusters" / "real-brokers.md", tmp_path, section="An existing cluster"), races)
    finally:
        os.kill(kafka.pid, signal.SIGCONT)
    report = json.loads((tmp_path / "store" / "real-kafka-1" / "results.json").read_text())
    assert (list(report["coverage"]["faults"]), _names(admin)) == (["pause"], [])


def test_transactions_and_the_consumer_protocol_work_over_tls(
    kafka: SecuredNode, admin: KafkaAdminClient, tmp_path: Path
) -> None:
    (tmp_path / "tls.properties").write_text(
        f"security.protocol=SSL\nssl.truststore.location={kafka.stores}/trust.jks\n"
        f"ssl.keystore.password={PASSWORD}\nssl.keystore.location={kafka.stores}/store.p12\n"
    )
    report, _ = _run(
        tmp_path,
        kafka,
        "admin",
        0,
        "--bootstrap-server",
        kafka.tls,
        "--command-config",
        "tls.properties",
        "--workload",
        "transactions",
        "--consumer-property",
        "group.protocol=consumer",
    )
    assert (report["left_behind"], _names(admin)) == ([], [])
    assert "txn ok" in report["coverage"]["operations"]


@pytest.mark.usefixtures("admin")
@pytest.mark.exhaustive
def test_transactions_without_a_right_on_their_ids_are_unknown(kafka: SecuredNode, tmp_path: Path) -> None:
    report, _ = _run(tmp_path, kafka, "prefixed", 2, "--workload", "transactions")
    assert "lacks the right Write on the transactional id" in json.dumps(report["evidence"])


@pytest.mark.parametrize("how", [signal.SIGINT, pytest.param(signal.SIGTERM, marks=pytest.mark.exhaustive)])
def test_nothing_stays_after_an_interruption(
    kafka: SecuredNode, admin: KafkaAdminClient, tmp_path: Path, how: signal.Signals
) -> None:
    (tmp_path / "schedule.json").write_text('[{"kind": "pause", "at": "10s", "duration": "9m", "target": "node 1"}]')
    with _started(
        tmp_path,
        kafka,
        "admin",
        "--schedule",
        "schedule.json",
        "--pause",
        f"kill -STOP {kafka.pid}; touch paused-{{node}}",
        "--unpause",
        f"kill -CONT {kafka.pid}; rm paused-{{node}}",
    ) as process:
        try:
            _until((tmp_path / "paused-1").exists, process)
            process.send_signal(how)
            report, err = _ended(process, 2)
        finally:
            os.kill(kafka.pid, signal.SIGCONT)
    assert "create-topic ok" in report["coverage"]["operations"]
    assert (report["verdict"], err.splitlines()[-1]) == ("unknown", "fencepost: interrupted")
    assert (_names(admin), (tmp_path / "paused-1").exists()) == ([], False)


@pytest.mark.exhaustive
def test_a_log_that_loses_its_head_is_not_valid(kafka: SecuredNode, admin: KafkaAdminClient, tmp_path: Path) -> None:
    def truncated() -> bool:
        for topic in admin.describe_topics():
            if topic["name"].endswith("-orders") and topic["partitions"][0]["leader_id"] == 1:
                (answer,) = admin.delete_records({TopicPartition(topic["name"], 0): -1}).values()
                return bool(answer["low_watermark"] >= 3)
        return False

    with _started(tmp_path, kafka, "admin", "--duration", "15s") as process:
        _until(truncated, process)
        report, _ = _ended(process, 2)
    assert "missing below the log start offset" in " ".join(report["evidence"]["gaps"])


@pytest.mark.exhaustive
def test_a_missing_right_is_named(kafka: SecuredNode, admin: KafkaAdminClient, tmp_path: Path) -> None:
    assert "lacks the right Create on topics" in _run(tmp_path, kafka, "nobody", 254)[1]
    report, _ = _run(tmp_path, kafka, "groupless", 2)
    assert "GROUP_AUTHORIZATION_FAILED: the user lacks the right Read on the group" in str(report["evidence"]["gaps"])
    assert _names(admin) == []


@pytest.mark.exhaustive
def test_the_verdict_stands_where_the_user_may_not_delete(
    kafka: SecuredNode, admin: KafkaAdminClient, tmp_path: Path
) -> None:
    _, err = _run(tmp_path, kafka, "nodelete", 0)
    left = _names(admin)
    admin.delete_topics([topic for topic in admin.list_topics() if topic in left])
    admin.delete_groups([group["group_id"] for group in admin.list_groups()])
    assert "not removed from the cluster (TOPIC_AUTHORIZATION_FAILED)" in err
    assert left
    assert all(name in err for name in left)


# --- single connections -----------------------------------------------------------------------------------------------


def _connector(address: str, properties: str = "") -> Connector:
    clients = ClientConfig(default_api_timeout_us=8_000_000)
    return Connector([address], security_arguments(parse_properties(properties, "file")), clients, clients, {})


@pytest.mark.usefixtures("admin")
def test_a_refused_login_is_named(kafka: SecuredNode) -> None:
    for properties in (_login("admin", "wrong"), _login("admin", mechanism="SCRAM-SHA-256")):
        with pytest.raises(LoginRefused, match="the login was refused"):
            connect(_connector(kafka.sasl, properties))
    with pytest.raises(InputError, match="takes no SASL login"):
        connect(_connector(kafka.plain, _login("admin")))
    with pytest.raises(InputError, match="it may want a login"):
        connect(_connector(kafka.sasl))


@pytest.mark.usefixtures("admin")
@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.parametrize("keystore", ["store.p12", f"store.jks\nssl.key.password={KEY_PASSWORD}"], ids=["p12", "jks"])
def test_javas_stores_are_read_and_the_version_of_tls_is_obeyed(
    kafka: SecuredNode, keystore: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("CRITICAL", "kafka")  # a captured record would keep the socket of the failed handshake
    properties = (
        f"security.protocol=SSL\nssl.truststore.location={kafka.stores}/trust.jks\n"
        f"ssl.keystore.password={PASSWORD}\nssl.keystore.location={kafka.stores}/{keystore}\n"
    )
    with closing(connect(_connector(kafka.tls, properties))) as client:
        assert _FOREIGN in client.list_topics()
    with pytest.raises(InputError, match="the TLS handshake failed"):
        connect(_connector(kafka.tls, f"{properties}ssl.enabled.protocols=TLSv1.3\n"))
    gc.collect()  # kafka-python does not close the socket of a failed handshake


@pytest.mark.usefixtures("admin")
def test_a_setting_can_be_deleted_again_and_a_failed_describe_raises(kafka: SecuredNode) -> None:
    with closing(AdminOperations(_connector(kafka.plain))) as administering:
        for value in ("2", None):
            administering.run(Op("alter-config", key=_FOREIGN, name="min.insync.replicas", value=value))
        with pytest.raises(RequestFailed, match="UNKNOWN_TOPIC_OR_PARTITION"):
            administering.run(Op("describe-config", key="no-such-topic"))
