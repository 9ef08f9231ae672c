"""The scenario `scale-in` finds state that an instance has kept of a partition that it no longer owned."""

import json
import sys
from pathlib import Path

import pytest
from suite.command_line import in_process

pytest.importorskip("aiokafka")
pytestmark = pytest.mark.soak

#: Counts the records of each partition. The instances share a file for each count, and cache it.
COUNTER = """\
import asyncio, os, pathlib, sys
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener, TopicPartition

counts = {}

class Listener(ConsumerRebalanceListener):
    def on_partitions_revoked(self, revoked):
        if sys.argv[1] == "forgets":
            counts.clear()

    def on_partitions_assigned(self, assigned):
        pass

async def main():
    servers = {"bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
    consumer = AIOKafkaConsumer(group_id="counter", auto_offset_reset="earliest", enable_auto_commit=False, **servers)
    consumer.subscribe(["orders"], listener=Listener())
    async with consumer, AIOKafkaProducer(enable_idempotence=True, **servers) as producer:
        async for record in consumer:
            partition = TopicPartition(record.topic, record.partition)
            file = pathlib.Path(os.environ["FENCEPOST_RUN_DIR"], f"count-{record.partition}")
            if partition not in counts:
                counts[partition] = int(file.read_text()) if file.exists() else 0
            counts[partition] += 1
            file.write_text(str(counts[partition]))
            await producer.send_and_wait("counts", b"%d" % counts[partition], b"%d" % record.partition)
            await consumer.commit({partition: record.offset + 1})

asyncio.run(main())
"""


@pytest.mark.parametrize(
    ("cache", "partitions", "verdict", "rules"),
    [("keeps", 2, "invalid", ["SameOutput"]), ("forgets", 2, "valid", []), ("keeps", 1, "unknown", [])],
)
def test_partitions_return_to_their_former_owner(
    monkeypatch: pytest.MonkeyPatch,
    capfd: pytest.CaptureFixture[str],
    cache: str,
    partitions: int,
    verdict: str,
    rules: list[str],
) -> None:
    Path("app.py").write_text(COUNTER)
    _, out, err = in_process(monkeypatch, capfd)(
        *("exec", "--virtual-time", "--json", "--brokers", "1", "--controllers", "1", "--schedule", "scale-in"),
        *("--topic", f"orders:{partitions}", "--topic", "counts", "--feed", "orders:4/s", "--instances", "2"),
        *("--pipeline", "orders:counts", "--expect", "final", "--", sys.executable, "app.py", cache),
    )
    assert out, err
    result = json.loads(out)
    assert (result["verdict"], [violation["rule"] for violation in result["violations"]]) == (verdict, rules)
