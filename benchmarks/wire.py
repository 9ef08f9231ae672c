"""Measures the simulated cluster as a server for real clients, beside librdkafka's mock cluster and a real broker.

    python -m benchmarks.wire [--records 200000] [--idle 10] [--no-real]

Each server is a process of its own, and only its CPU time counts, which Linux reports. `ready` ends with the first
acknowledged record. One librdkafka producer then writes records of 100 bytes with acks=all and idempotence, and one
consumer reads them. Fencepost has three brokers and copies every batch to all of them. The mock has three brokers and
one copy. The real broker is one JVM with one replica, and its time includes warming up.
"""

import argparse
import contextlib
import os
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

from fencepost.harness.java.distributions import java_command, kafka_class_path
from fencepost.histories.errors import InputError

_KAFKA, _TOPIC = "4.4.0", "bench"
#: The mock keeps only the last 5 MB of a partition, so records are written and read in rounds.
_ROUND_RECORDS = 20_000
#: Each of these programs prints its bootstrap servers, and serves until its input ends.
_FENCEPOST = f"""
import sys
from fencepost.harness.wire.server import WireServer
from fencepost.harness.wire.spec import Topic, wire_spec
with WireServer(wire_spec(topics=[Topic("{_TOPIC}", 1, 3)])) as server:
    print(server.bootstrap_servers(), flush=True)
    sys.stdin.read()
"""
_MOCK = """
import sys
from confluent_kafka import Producer
owner = Producer({"test.mock.num.brokers": 3, "log_level": 0})
print(",".join(f"{one.host}:{one.port}" for one in owner.list_topics().brokers.values()), flush=True)
sys.stdin.read()
"""

#: The server's process id, its bootstrap servers, and the wall clock when it was started.
Started = tuple[int, str, float]


@contextlib.contextmanager
def _python(program: str) -> Iterator[Started]:
    began = time.monotonic()
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        yield process.pid, process.stdout.readline().decode().strip(), began


@contextlib.contextmanager
def _real_broker() -> Iterator[Started]:
    class_path = kafka_class_path(version=_KAFKA)
    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
        broker, controller = (f"127.0.0.1:{held.getsockname()[1]}" for held in (one, other))
    with tempfile.TemporaryDirectory() as folder:
        settings = Path(folder, "server.properties")
        settings.write_text(
            f"process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@{controller}\n"
            f"listeners=PLAINTEXT://{broker},CONTROLLER://{controller}\ncontroller.listener.names=CONTROLLER\n"
            f"log.dirs={folder}/data\noffsets.topic.replication.factor=1\noffsets.topic.num.partitions=1\n"
        )
        subprocess.run(
            java_command(
                class_path,
                "kafka.tools.StorageTool",
                "format",
                "-t",
                "A" * 21 + "w",
                "-c",
                str(settings),
            ),
            check=True,
            capture_output=True,
        )
        began = time.monotonic()
        with subprocess.Popen(
            java_command(class_path, "kafka.Kafka", str(settings), heap_mb=512),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        ) as process:
            try:
                yield process.pid, broker, began
            finally:
                process.kill()


def _cpu_s(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _write(producer: Producer, records: int) -> None:
    failures: list[object] = []
    for number in range(records):
        producer.produce(_TOPIC, b"%100d" % number, partition=0, on_delivery=lambda error, _: failures.append(error))
    assert producer.flush(120) == 0
    assert not failures, failures[0]


def _read(consumer: Consumer, records: int) -> None:
    deadline = time.monotonic() + 120
    while records:
        assert time.monotonic() < deadline, f"{records} records were not read"
        records -= sum(message.error() is None for message in consumer.consume(records, 0.1))


def measure(start: Callable[[], contextlib.AbstractContextManager[Started]], rounds: int, idle_s: float) -> list[float]:
    """Return the wall and CPU seconds until ready, the share of a core when idle, and records a CPU-second."""
    with start() as (pid, servers, began):
        common = {"bootstrap.servers": servers, "log_level": 0, "reconnect.backoff.max.ms": 100}
        first = Producer({**common, "delivery.report.only.error": True})
        _write(first, 1)
        ready_s, ready_cpu_s = time.monotonic() - began, _cpu_s(pid)
        time.sleep(idle_s)
        idle = (_cpu_s(pid) - ready_cpu_s) / idle_s
        producer = Producer({**common, "enable.idempotence": True, "linger.ms": 20, "delivery.report.only.error": True})
        consumer = Consumer({**common, "group.id": "bench", "enable.auto.commit": False})
        write_s = read_s = 0.0
        for number in range(rounds):
            before_s = _cpu_s(pid)
            _write(producer, _ROUND_RECORDS)
            written_s = _cpu_s(pid)
            consumer.assign([TopicPartition(_TOPIC, 0, 1 + number * _ROUND_RECORDS)])
            _read(consumer, _ROUND_RECORDS)
            consumer.unassign()
            write_s, read_s = write_s + written_s - before_s, read_s + _cpu_s(pid) - written_s
        consumer.close()
    tick_s = 1 / os.sysconf("SC_CLK_TCK")
    return [ready_s, ready_cpu_s, idle, *(rounds * _ROUND_RECORDS / max(tick_s, cpu_s) for cpu_s in (write_s, read_s))]


def main(arguments: Sequence[str] | None = None) -> None:
    """Print one line for each server. The last column is its write speed divided by Fencepost's."""
    parser = argparse.ArgumentParser(description="Measure the cost of serving real clients.")
    parser.add_argument("--records", type=int, default=200_000, help="the number of records to write and read")
    parser.add_argument("--idle", type=float, default=10, help="the seconds for which to measure an idle server")
    parser.add_argument("--no-real", action="store_true", help="leave out the real broker, which needs Java")
    options = parser.parse_args(arguments)
    if options.records < _ROUND_RECORDS or options.idle <= 0:
        parser.error(f"--records must be at least {_ROUND_RECORDS}, and --idle more than 0")
    servers = {
        "Fencepost": lambda: _python(_FENCEPOST),
        "librdkafka mock": lambda: _python(_MOCK),
        **({} if options.no_real else {f"Kafka {_KAFKA}": _real_broker}),
    }
    print(f"{'':<16}{'ready s':>8}{'CPU-s':>7}{'idle':>7}{'written/CPU-s':>15}{'read/CPU-s':>12}{'ratio':>7}")
    own = 0.0
    for name, start in servers.items():
        try:
            ready_s, cpu_s, idle, written, read = measure(start, options.records // _ROUND_RECORDS, options.idle)
        except InputError as error:
            print(f"{name:<16}skipped: {error}")
            continue
        own = own or written
        print(f"{name:<16}{ready_s:8.2f}{cpu_s:7.2f}{idle:7.1%}{written:15,.0f}{read:12,.0f}{written / own:7.1f}")


if __name__ == "__main__":
    main()
