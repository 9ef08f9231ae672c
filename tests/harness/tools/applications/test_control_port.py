"""The control port of a live cluster, and the first line of `fencepost cluster --json`."""

import contextlib
import json
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st
from on_the_wire.wire_messages import batch, record, request_frame, response_data

from fencepost.harness.tools.applications.cluster import console
from fencepost.harness.tools.applications.cluster.control_port import MAX_BODY_BYTES
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.results import load
from fencepost.nemesis.kinds import KINDS


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Iterator[LiveCluster]:
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)
    with LiveCluster(["orders"]) as live:
        yield live


def exchange(url: str, data: bytes) -> tuple[int | None, Any]:
    """Return the status and the JSON of the response; None for what is missing."""
    with socket.create_connection(("127.0.0.1", urlsplit(url).port or 0), 120) as connection:
        connection.sendall(data)
        connection.shutdown(socket.SHUT_WR)
        head, _, body = b"".join(iter(lambda: connection.recv(1 << 16), b"")).partition(b"\r\n\r\n")
    return int(head.split()[1]) if head else None, json.loads(body) if body else None


def ask(url: str, method: str, path: str, body: str = "") -> tuple[int | None, Any]:
    head = f"{method} {urlsplit(url).path}{path} HTTP/1.1\r\nContent-Length: {len(body.encode())}\r\n\r\n"
    return exchange(url, (head + body).encode())


def eventually(url: str, path: str, is_done: Callable[[Any], bool]) -> Any:
    deadline = time.monotonic() + 120
    while (answer := ask(url, "GET", path))[0] == 503 or not is_done(answer[1]):
        assert time.monotonic() < deadline, answer
        time.sleep(0.1)
    return answer[1]


def kafka(cluster: LiveCluster, broker_id: int, api: str, version: int, **values: Any) -> Any:
    with socket.create_connection(cluster.server.address(0, broker_id), 60) as one, one.makefile("rb") as file:
        one.sendall(request_frame(api, version, **values))
        return response_data(api, version, file.read(int.from_bytes(file.read(4))))


def write(cluster: LiveCluster, acks: int = -1) -> None:
    leader = ask(cluster.control_url, "GET", "/partitions")[1]["partitions"]["orders-0"]["leader"]
    data = [{"name": "orders", "partition_data": [{"index": 0, "records": batch(5)}]}]
    kafka(cluster, leader, "produce", 9, acks=acks, topic_data=data)


def test_a_fault_is_injected_seen_and_ended(cluster: LiveCluster) -> None:
    url = cluster.control_url
    first = ask(url, "GET", "/partitions")[1]["partitions"]["orders-0"]
    assert sorted(first["isr"]) == sorted(first["replicas"]) == [1, 2, 3]
    assert ask(url, "POST", "/faults", "kill leader orders-0\n") == (200, {"accepted": ["kill leader orders-0"]})
    assert {"id": first["leader"], "state": "down"} in ask(url, "GET", "/brokers")[1]["brokers"]
    cluster.server.skip(5_000_000)
    second = ask(url, "GET", "/partitions")[1]["partitions"]["orders-0"]
    assert second["leader"] in second["isr"]
    assert first["leader"] not in second["isr"]
    assert ask(url, "DELETE", "/faults") == (200, {})
    eventually(url, "/brokers", lambda data: all(one["state"] == "up" for one in data["brokers"]))


def test_broker_0_is_shown_as_the_controller() -> None:
    with LiveCluster(brokers=1, mode="zk", first_broker_id=0) as cluster:
        assert ask(cluster.control_url, "GET", "/brokers")[1]["controller"] == 0
        assert console.status(cluster) == ["brokers  0 up; controller 0"]


def test_the_lag_counts_records_beyond_the_commit(cluster: LiveCluster) -> None:
    url = cluster.control_url
    assert ask(url, "GET", "/groups") == (200, {"groups": {}})
    write(cluster)
    coordinator = kafka(cluster, 1, "find_coordinator", 1, key="billing")["node_id"]
    topics = [{"name": "orders", "partitions": [{"partition_index": 0, "committed_offset": 2}]}]
    kafka(cluster, coordinator, "offset_commit", 8, group_id="billing", topics=topics)
    group = eventually(url, "/groups", lambda data: data["groups"])["groups"]["billing"]
    assert (group["lag"], group["partitions"]) == (3, {"orders-0": {"committed": 2, "lag": 3}})
    ask(url, "POST", "/faults", json.dumps([f"kill broker {number}" for number in (1, 2, 3)]))
    assert ask(url, "GET", "/groups")[0] == 503


def test_the_verdict_so_far_follows_the_run_and_leaves_it_alone(cluster: LiveCluster) -> None:
    url = cluster.control_url
    assert "never connected" in ask(url, "GET", "/verdict")[1]["text"]
    write(cluster)
    assert ask(url, "GET", "/verdict")[1]["verdict"] == "valid"
    ask(url, "POST", "/faults", "unreplicated-tail")
    assert ask(url, "GET", "/verdict")[1]["verdict"] == "unknown"
    for _ in range(2):
        with contextlib.suppress(OSError, ValueError):
            write(cluster, acks=1)
    cluster.server.skip(10_000_000)
    data = ask(url, "GET", "/verdict")[1]
    assert (data["verdict"], [one["rule"] for one in data["violations"]]) == ("invalid", ["NoLostWrite"])
    assert [one["rule"] for one in cluster.result().data["violations"]] == ["NoLostWrite"]


def test_an_input_that_is_still_in_work_is_not_skipped_so_far() -> None:
    with LiveCluster(["orders", "invoices"], brokers=1, pipelines=["orders:invoices"]) as cluster:
        cluster.produce_many("orders", {"slow": "1", "fast": "2"})
        wanted = [{"topic": "orders", "partitions": [{"partition": 0, "partition_max_bytes": 1000}]}]
        kafka(cluster, 1, "fetch", 11, replica_id=-1, topics=wanted)
        data = [{"name": "invoices", "partition_data": [{"index": 0, "records": batch(records=record(key=b"fast"))}]}]
        kafka(cluster, 1, "produce", 9, acks=-1, topic_data=data)
        assert not ask(cluster.control_url, "GET", "/verdict")[1]["violations"]
    assert [one["rule"] for one in cluster.result().data["violations"]] == ["NoSkippedInput"]


def test_a_fault_that_could_not_happen_is_a_gap_until_it_is_repeated(cluster: LiveCluster) -> None:
    url, fault = cluster.control_url, "kill leader later-0"
    write(cluster)
    assert [ask(url, "POST", "/faults", fault)[0] for _ in range(2)] == [400, 400]
    data = ask(url, "GET", "/verdict")[1]
    assert (data["verdict"], [fault in gap for gap in data["evidence"]["gaps"]]) == ("unknown", [True])
    kafka(cluster, 1, "metadata", 1, topics=[{"name": "later"}])
    cluster.server.skip(2_000_000)
    assert ask(url, "POST", "/faults", fault)[0] == 200
    assert not any(fault in gap for gap in ask(url, "GET", "/verdict")[1]["evidence"]["gaps"])
    assert ask(url, "POST", "/faults", "kil broker 1")[0] == 400
    assert cluster.result().verdict == "unknown"
    assert "asked for 'kil broker 1'" in cluster.result().words()


def test_no_verdict_so_far_is_valid_after_the_application_has_failed(cluster: LiveCluster) -> None:
    supervisor = cluster.supervise(Command(["false"]))
    write(cluster)
    eventually(cluster.control_url, "/brokers", lambda _: bool(supervisor.failures))
    data = ask(cluster.control_url, "GET", "/verdict")[1]
    assert (data["verdict"], len(data["application"]["failures"])) == ("unknown", 1)
    assert len(cluster.result().data["application"]["failures"]) == 1


def test_no_verdict_so_far_is_valid_before_the_users_own_check() -> None:
    with LiveCluster(["orders"], verify="false") as cluster:
        write(cluster)
        data = ask(cluster.control_url, "GET", "/verdict")[1]
    assert data["verdict"] == "unknown"
    assert "only at the end" in " ".join(data["evidence"]["gaps"])


def test_nothing_is_answered_without_the_token(cluster: LiveCluster) -> None:
    url = cluster.control_url
    root = url.rpartition("/")[0]
    assert root.startswith("http://127.0.0.1:")
    for wrong in (root, url[:-1], url + "0", f"{root}/x{urlsplit(url).path}"):
        for request in (("GET", "/verdict"), ("POST", "/faults", "kill broker 1"), ("BREW", "/")):
            assert ask(wrong, *request) == (404, None)
    assert not cluster.server.execution.spec.faults


def test_bad_requests_get_clear_errors(cluster: LiveCluster) -> None:
    url = cluster.control_url
    for request, status, words in (
        (("GET", "/leaders"), 404, "use POST /faults, "),
        (("GET", "/faults"), 405, "there is no GET /faults"),
        (("POST", "/faults"), 400, "send 1 to 100 lines"),
        (("POST", "/faults", "kil broker 1"), 400, "did you mean kill"),
        (("POST", "/faults", "kill broker 9"), 400, "9"),
        (("POST", "/faults", "crash-after-commit"), 400, "nothing to kill"),
        (("POST", "/faults", "{"), 400, "not valid JSON"),
        (("POST", "/faults", "[" * 50_000), 400, "not valid JSON"),
        (("POST", "/faults", "x" * (MAX_BODY_BYTES + 1)), 413, "at most 65,536 bytes"),
    ):
        code, data = ask(url, *request)
        assert (code, words in data["error"]) == (status, True), data
    start = f"POST {urlsplit(url).path}/faults HTTP/1.1\r\n"
    assert exchange(url, f"{start}Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n".encode())[0] == 411
    assert exchange(url, f"{start}Content-Length: 99\r\n\r\nkill broker 1".encode())[0] == 400
    assert exchange(url, f"{start}X: {'x' * 70_000}\r\n\r\n".encode())[0] == 431
    assert not cluster.has_unchecked_faults


def test_a_malformed_request_closes_only_its_own_connection(cluster: LiveCluster) -> None:
    url = cluster.control_url
    start = f"POST {urlsplit(url).path}/faults HTTP/1.1\r\n".encode()
    scalars = st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=5) | st.sampled_from([*KINDS])
    values = scalars | st.lists(scalars, max_size=2) | st.dictionaries(st.just("point"), scalars)
    fields = st.dictionaries(st.sampled_from(["kind", "at", "at_us", "at_point", "target", "until", "draws"]), values)
    words = st.lists(st.sampled_from(["kill", "fail", "for", "with", "=", "a=", "3s", "-1", "leader", "\0", "é"]))
    bodies = st.one_of(
        fields.map(lambda fault: json.dumps(fault | {"duration": "never"}).encode()),
        words.map(lambda line: " ".join([*line, "nonsense=1"]).encode()),
        st.binary(max_size=30),
    )
    requests = st.one_of(
        bodies.map(lambda body: start + b"Content-Length: %d\r\n\r\n" % len(body) + body),
        st.builds(lambda end, junk: start[:end] + junk, st.integers(0, len(start)), st.binary(max_size=30)),
        st.binary(max_size=8).map(lambda length: start + b"Content-Length: " + length + b"\r\n\r\n"),
    )

    @seed(45)
    @settings(max_examples=100, deadline=None, database=None)
    @given(requests)
    def check(request: bytes) -> None:
        status, data = exchange(url, request)
        assert status in (None, 400, 404, 405, 411, 413, 505), data

    with socket.create_connection(("127.0.0.1", urlsplit(url).port or 0), 120) as bystander:
        bystander.sendall(f"GET {urlsplit(url).path}/brokers HTTP/1.1\r\n".encode())
        for request in (b"\xff" * 9, start + b"Content-Length: x\r\n\r\n"):
            exchange(url, request)
        bystander.sendall(b"\r\n")
        assert bystander.recv(12) == b"HTTP/1.0 200"
    check()
    assert not cluster.has_unchecked_faults
    write(cluster)
    data = cluster.result().data
    assert not data["violations"]
    assert all("the control port was asked for" in gap for gap in data["evidence"]["gaps"])


def test_the_cluster_command_prints_its_addresses_as_one_line(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "fencepost", "cluster", "--json", "--tls", "--user", "shop:hunter2"]
    pipes: dict[str, Any] = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(command, cwd=tmp_path, text=True, **pipes) as process:
        try:
            assert process.stdout is not None
            line = process.stdout.readline()
            first = json.loads(line)
            assert ask(first["control_url"], "GET", "/partitions") == (200, {"partitions": {}})
            assert Path(first["ca_file"]).read_text().startswith("-----BEGIN CERTIFICATE")
        finally:
            out, err = process.communicate("quit\n")
    assert (first["security_protocol"], first["instances"]) == ("SASL_SSL", [first["bootstrap_servers"]])
    assert json.loads(out)["verdict"] == "unknown"
    assert "hunter2" not in line + out + err
    assert not Path(first["ca_file"]).exists()
