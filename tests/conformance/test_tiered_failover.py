"""Real brokers with `LocalTieredStorage` give the offsets that the model gives."""

import time

import pytest
from on_the_wire.tiered_failover import PROPERTIES, check_failover, start_after_failover
from on_the_wire.wire_messages import request_frame, response_data
from real_side.node import VERSIONS, format_storage, free_ports, write_properties
from real_side.processes import Processes

from fencepost.harness.engines.servers.connection.wire import Connection
from fencepost.harness.java.distributions import java_command, kafka_class_path, with_local_store
from fencepost.harness.tools.real_time.kafka.managed.local_store import store_settings

pytestmark = pytest.mark.conformance
VERSION = VERSIONS[-1]


class RealBrokers:
    """Broker 1 is the controller too."""

    def __init__(self, processes, segment_bytes=(1 << 30, 1 << 30)):
        self._processes = processes
        self._ports = free_ports(3)
        controller = f"127.0.0.1:{self._ports[0]}"
        for broker in (1, 2):
            data = processes.folder / f"data-{broker}"
            format_storage(VERSION, broker, data)
            listener = f"PLAINTEXT://127.0.0.1:{self._ports[broker]}"
            own = {
                "node.id": str(broker),
                "process.roles": "broker,controller" if broker == 1 else "broker",
                "listeners": f"{listener},CONTROLLER://{controller}" if broker == 1 else listener,
                "controller.quorum.voters": f"1@{controller}",
                "controller.listener.names": "CONTROLLER",
                "log.segment.bytes": str(segment_bytes[broker - 1]),
                "log.dirs": str(data),
                "log.cleaner.dedupe.buffer.size": "2097152",
                "remote.fetch.max.wait.ms": "10000",
            }
            write_properties(self._file(broker), PROPERTIES | store_settings(processes.folder / "remote") | own)
            self.start(broker)

    def _file(self, broker):
        return self._processes.folder / f"{broker}.properties"

    def start(self, broker):
        class_path = with_local_store(kafka_class_path(version=VERSION))
        self._processes.start(str(broker), java_command(class_path, "kafka.Kafka", str(self._file(broker))))
        self._processes.await_listener(str(broker), self._ports[broker])

    def kill(self, broker):
        self._processes.kill(str(broker))

    def sleep(self, time_s):
        time.sleep(time_s)

    def ask(self, broker, api, version, /, **values):
        with Connection(self._ports[broker]) as connection:
            connection.send_raw(request_frame(api, version, **values))
            return response_data(api, version, connection.raw_answer())


def test_the_offsets_after_a_failover():
    with Processes() as processes:
        check_failover(RealBrokers(processes))


@pytest.mark.exhaustive
@pytest.mark.parametrize(("follower_segment_bytes", "start_offset"), [(2_200_000, 2), (1 << 20, 0)])
def test_overlapping_segments_expire_records_early(follower_segment_bytes, start_offset):
    """TIERED-OVERLAP-SIZE. In the control, both replicas roll at the same offsets."""
    with Processes() as processes:
        assert start_after_failover(RealBrokers(processes, (follower_segment_bytes, 1 << 20))) == start_offset
