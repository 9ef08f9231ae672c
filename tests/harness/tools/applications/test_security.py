"""TLS and SASL in `exec` and `LiveCluster`, with real clients."""

import base64
import contextlib
import gzip
import json
import shlex
import socket
import ssl
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import click
import pytest
from on_the_wire.wire_messages import request_frame, response_data
from suite.command_line import Command, in_process
from suite.locations import ROOT

from fencepost.harness.cli.options import typed_command
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.deployment.security import read_users
from fencepost.harness.tools.applications.processes.output_tail import last_lines
from fencepost.harness.tools.applications.results import load
from fencepost.histories.errors import InputError
from fencepost.model.configuration.values import STANDARD_AUTHORIZER

PASSWORD = "Tr0ub4dor&3:horse"
CLIENT = (sys.executable, ROOT / "tests/support/programs/secure_client.py")


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("FENCEPOST_PASSWORD", PASSWORD)
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)
    return in_process(monkeypatch, capfd)


def assert_no_secret(output: str, folder: Path) -> None:
    """Search for the password as text, in hex, in a URL and in base64 at each alignment; and for keys and SCRAM."""
    raw = PASSWORD.encode()
    forms = [raw, raw.hex().encode(), quote(PASSWORD).encode(), PASSWORD.replace("&", "&amp;").encode()]
    forms += [base64.b64encode(raw[shift:])[:16] for shift in range(3)]
    forms += [raw[:9], b"PRIVATE KEY", b"n,,n=", b"c=biws"]
    files = [path for path in folder.rglob("*") if path.is_file()]
    texts = [gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes() for path in files]
    assert {"recording.gz", "report.html", "junit.xml"} <= {path.name for path in files}
    assert not [form for form in forms for text in (*texts, output.encode()) if form in text]


@pytest.mark.parametrize(
    ("library", "mechanism", "options"),
    [
        ("confluent_kafka", "SCRAM-SHA-512", ("--tls", "--user", f"shop:{PASSWORD}")),
        ("kafka_python", "SCRAM-SHA-256", ("--tls", "--user", "shop")),
        ("aiokafka", "PLAIN", ("--client-certs", f"--user=shop:{PASSWORD}")),
    ],
    ids=["confluent-kafka", "kafka-python", "aiokafka"],
)
def test_a_client_works_through_a_failover_and_leaves_no_secret(
    fencepost: Command, library: str, mechanism: str, options: tuple[str, ...]
) -> None:
    common = ("--json", "--topic", "orders", "--junit", "junit.xml", "--timeout", "3m")
    clock = "--no-skip-waits" if library == "aiokafka" else "--skip-waits"
    code, out, err = fencepost("exec", clock, *common, *options, "--", *CLIENT, library, mechanism)
    data = json.loads(out)
    about = data["application"]
    assert (code, about["acknowledged"], about["faults"], about["refusals"]) == (0, 20, ["kill"], []), err
    assert "logging in with ***" in err
    assert_no_secret(out + err, Path())
    assert fencepost("replay", data["run_directory"])[0] == 0


@pytest.mark.soak
def test_the_command_line_of_a_campaign_is_stored_without_the_password(fencepost: Command) -> None:
    program = """
import sys
from confluent_kafka import Producer
login = {"sasl.mechanism": "PLAIN", "sasl.username": "shop", "sasl.password": sys.argv[2]}
producer = Producer({"bootstrap.servers": sys.argv[1], "security.protocol": "SASL_PLAINTEXT", **login})
producer.produce("orders", b"one")
producer.flush()
"""
    campaign = ("--runs", 1, "--schedule", "lost-ack,leader-crash", "--allow", "duplicates", "--keep", "all")
    command = (sys.executable, "-c", program, "{bootstrap}", PASSWORD)
    options = ("--topic", "orders", "--junit", "junit.xml", "--user", f"shop:{PASSWORD}")
    _, out, err = fencepost("exec", *campaign, *options, "--", *command)
    assert "--user shop -- " in Path("junit.xml").read_text()
    assert_no_secret(out + err, Path())


@contextlib.contextmanager
def connected(cluster: LiveCluster, context: ssl.SSLContext | None) -> Iterator[socket.socket]:
    with (
        socket.create_connection(cluster.server.address(0, 1), 60) as plain,
        plain if context is None else context.wrap_socket(plain, server_hostname="localhost") as connection,
    ):
        yield connection


def answer(cluster: LiveCluster, context: ssl.SSLContext | None, api: str, version: int, **values: Any) -> Any:
    """Return the response, or None if the connection fails."""
    with contextlib.suppress(OSError), connected(cluster, context) as connection, connection.makefile("rb") as file:
        connection.sendall(request_frame(api, version, **values))
        frame = file.read(int.from_bytes(file.read(4)))
        return response_data(api, version, frame) if frame else None
    return None


@pytest.mark.parametrize(
    ("options", "client", "advice"),
    [
        ({}, "TLS", "the client uses TLS; add --tls"),
        ({}, "SASL", "the client uses SASL; add --user"),
        ({"tls": True}, "plain", "set its security.protocol to SSL or SASL_SSL, or remove --tls"),
        ({"users": "a:b"}, "plain", "the client does not use SASL"),
        ({"tls": True}, "TLS", "FENCEPOST_CA_FILE"),
        ({"client_certs": True}, "trusting", "give it FENCEPOST_CLIENT_CERT_FILE"),
    ],
)
def test_a_client_with_other_settings_is_told_what_to_change(options: dict[str, Any], client: str, advice: str) -> None:
    with LiveCluster(["orders"], brokers=1, **options) as cluster:
        cluster.inject("lost-ack")
        trusted = cluster.ca_file if client == "trusting" else None
        context = ssl.create_default_context(cafile=trusted) if client in ("TLS", "trusting") else None
        if client == "SASL":
            assert answer(cluster, None, "sasl_handshake", 1, mechanism="PLAIN")["error_code"] == "ILLEGAL_SASL_STATE"
        else:
            assert answer(cluster, context, "metadata", 1) is None
        deadline = time.monotonic() + 60
        while not cluster.server.execution.context.shut_out and time.monotonic() < deadline:
            time.sleep(0.01)
    words = " ".join(cluster.result().words().split())
    assert words.startswith("UNKNOWN")
    assert words.count(advice) == 1
    assert "acks=1" not in words


def test_a_certificate_is_the_principal_and_the_test_itself_needs_none() -> None:
    properties = {"authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:admin;User:CN=client"}
    with LiveCluster(["orders"], brokers=1, client_certs=True, properties=properties) as cluster:
        context = ssl.create_default_context(cafile=cluster.ca_file)
        context.load_cert_chain(folder := Path(str(cluster.client_cert_file)))
        assert answer(cluster, context, "describe_user_scram_credentials", 0)["error_code"] is None
        large = [{"name": f"{number:0200}"} for number in range(1000)]
        assert len(answer(cluster, context, "metadata", 4, topics=large)["topics"]) == len(large)
        cluster.produce("orders", "one")
        assert [record.value for record in cluster.records("orders")] == [b"one"]
    assert not folder.parent.exists()


def test_a_request_that_the_acls_refuse_is_named() -> None:
    properties = {"authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:admin"}
    with LiveCluster(["orders"], brokers=1, properties=properties) as cluster:
        answer(cluster, None, "api_versions", 0)
        answer(cluster, None, "metadata", 4, topics=[{"name": "orders"}])
    notes = cluster.result().data["application"]["notes"]
    assert notes == ["Metadata of User:ANONYMOUS got TOPIC_AUTHORIZATION_FAILED; check its ACLs"]


def test_the_client_id_of_fencepost_is_no_way_around_the_login() -> None:
    request = request_frame("metadata", 1, topics=[])[4:].replace(b"\0\4test", b"\0\x0ffencepost-input")
    with LiveCluster(["orders"], brokers=1, users={"shop": PASSWORD}) as cluster, connected(cluster, None) as plain:
        plain.sendall(len(request).to_bytes(4) + request)
        assert plain.recv(1) == b""
        cluster.produce("orders", "one")


def test_passwords_can_come_from_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FENCEPOST_PASSWORD", "shared")
    monkeypatch.setenv("FENCEPOST_PASSWORD_THE_SHOP", "own")
    users = read_users(["the-shop", "other", "third:a:b"])
    assert users.passwords == {"the-shop": "own", "other": "shared", "third": "a:b"}
    assert "shared" not in str(users)


def test_an_empty_variable_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FENCEPOST_PASSWORD_SHOP", "")
    with pytest.raises(InputError, match="FENCEPOST_PASSWORD_SHOP is empty"):
        read_users("shop")


def test_escaped_passwords_and_the_token_are_not_kept() -> None:
    passwords = ["Kx9 \"a' \\ü&Kx9", "Kx9'sKx9", "Kx9Kx9\n"]
    with LiveCluster(brokers=1, users=dict(zip("abc", passwords, strict=True))) as cluster:
        for one in passwords:
            for text in (one, repr([one]), repr(one + '"'), repr(one.encode()), json.dumps(one), shlex.quote(one)):
                (line,) = last_lines(f"{text.splitlines()[0]} {quote(one)} stays")
                assert "Kx9" not in line
                assert line.endswith("*** stays")
        assert last_lines(f"{cluster.control_url}/faults") == [f"{cluster.control_url[:-32]}***/faults"]


def test_a_quoted_command_line_is_refused_without_its_password(fencepost: Command) -> None:
    code, _, err = fencepost("exec", "--user", "shop", "--", f"./missing {PASSWORD}")
    assert (code, "./missing ***: " in err) == (254, True)
    with LiveCluster(brokers=1, users="shop") as cluster, pytest.raises(InputError, match=r"^\./missing \*\*\*: "):
        cluster.start([f"./missing {PASSWORD}"])


def test_a_secret_client_property_is_not_in_the_command_to_repeat(monkeypatch: pytest.MonkeyPatch) -> None:
    given = ("sasl.password=hunter2", "linger.ms=5")
    monkeypatch.setattr(sys, "argv", ["fencepost", "client", *(f"--client-property={one}" for one in given)])
    with click.Context(click.Command("client")) as context:
        context.params["client_property"] = given
        assert typed_command().endswith(" '--client-property=sasl.password=***' --client-property=linger.ms=5")


def test_a_command_line_keeps_all_but_the_passwords() -> None:
    line = "exec --user admin:admin --user=b:e -- app e --login=b:e {admin}"
    hidden = read_users(["admin:admin", "b:e"]).hidden_in(line.split())
    assert " ".join(hidden) == "exec --user admin --user=b -- app *** --login=b:*** {***}"


@pytest.mark.parametrize(
    "given", ["shop=hunter2", ":hunter2", "a b:hunter2", "shop:", "shop:hunter2\0", ["a:hunter2"] * 2, {"a": 2}, [7]]
)
def test_a_bad_user_is_refused_without_its_password(given: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("FENCEPOST_PASSWORD", raising=False)
    with pytest.raises(InputError, match=r"^--user") as raised:
        read_users(given)
    assert "hunter2" not in str(raised.value)
