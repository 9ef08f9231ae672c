import socket
import time
from dataclasses import replace

import pytest
from on_the_wire.wire_exchanges.records import produced
from on_the_wire.wire_messages import batch, record, request_frame

from fencepost.harness.wire.server import MAX_CATCH_UP_US, WireServer
from fencepost.harness.wire.spec import Limits, Topic, wire_spec
from fencepost.histories.errors import InputError


def addresses(server: WireServer, instance: int = 0) -> list[tuple[str, int]]:
    pairs = [address.split(":") for address in server.bootstrap_servers(instance).split(",")]
    return [(host, int(port)) for host, port in pairs]


def is_served(address: tuple[str, int]) -> bool:
    try:
        with socket.create_connection(address, 60) as connection:
            connection.sendall(request_frame("api_versions", 0))
            return bool(connection.recv(100))
    except ConnectionError:
        return False


def eventually(is_true) -> bool:
    deadline = time.monotonic() + 60
    while not is_true() and time.monotonic() < deadline:
        time.sleep(0.02)
    return bool(is_true())


def test_the_port_of_a_dead_broker_refuses_until_it_is_back_and_all_do_after_the_end() -> None:
    with WireServer(wire_spec(instances=2)) as server:
        first, second, _ = addresses(server)
        assert {host for instance in (0, 1) for host, _ in addresses(server, instance)} == {"127.0.0.1"}
        assert not set(addresses(server)) & set(addresses(server, 1))
        server.inject([{"kind": "shutdown", "at": "0s", "duration": "1h", "target": "node 1"}])
        assert eventually(lambda: not is_served(first))
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(first)
        assert is_served(second)
        server.end_faults()
        assert eventually(lambda: is_served(first))
    assert not is_served(second)
    assert server.error is None


def test_a_new_broker_gets_a_port() -> None:
    with WireServer(wire_spec(topics=[Topic("orders")])) as server:
        server.inject([{"kind": "add-broker", "at": "0s", "duration": "1h", "partition": "orders-0"}])
        assert eventually(lambda: len(addresses(server)) == 4 and is_served(addresses(server)[3]))


def test_a_port_in_use_is_bad_input() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken, pytest.raises(InputError, match="cannot listen on 127"):
        WireServer(wire_spec(brokers=1), port=taken.getsockname()[1])


def test_virtual_time_skips_a_stall_and_reports_it() -> None:
    with WireServer(wire_spec(brokers=1)) as server:
        with server.locked() as execution:
            before_us = execution.cluster.now_us
            time.sleep(1.2)
            with server.locked():
                assert execution.cluster.now_us - before_us < 500_000 + MAX_CATCH_UP_US
        assert is_served(addresses(server)[0])
    assert server.lag.max_us > server.lag.skipped_us / 10 > 0


def test_a_client_that_does_not_read_is_disconnected() -> None:
    spec = replace(wire_spec(brokers=1, topics=[Topic("orders")]), limits=Limits(unsent_bytes=1_000_000))
    fetch = request_frame("fetch", 12, topics=[{"topic": "orders", "partitions": [{"partition_max_bytes": 1}]}])
    with WireServer(spec) as server, socket.create_connection(addresses(server)[0]) as connection:
        records = batch(records=record(value=bytes(900_000)))
        connection.sendall(request_frame("produce", 11, **produced(("orders", None), records)) + fetch * 50)
        assert eventually(lambda: server.execution.context.gaps)
        assert is_served(addresses(server)[0])
    assert server.execution.context.gaps == ["a client left more than 1,000,000 bytes of responses unread"]


def test_a_crash_of_the_model_is_reported_and_closes_the_ports() -> None:
    with WireServer(wire_spec(brokers=1)) as server:
        with server.locked() as execution:
            execution.cluster.schedule(50_000, divmod, 1, 0)
        assert eventually(lambda: server.error is not None)
        assert not is_served(addresses(server)[0])
    assert "crashed: ZeroDivisionError" in server.execution.context.gaps[0]
