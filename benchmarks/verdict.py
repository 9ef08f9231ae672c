"""Measures the verdict about an application that has written many records.

    python -m benchmarks.verdict [--records 1000000]

A librdkafka producer in a process of its own writes records of 100 bytes to three replicas, and loses one
acknowledgement. The figure is the CPU time from its end to the verdict, and then to the stored run with its report.
The ratio compares the verdict with the time that the cluster took to serve the writes, in the same run.
"""

import argparse
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

from fencepost.testing import LiveCluster

_PRODUCER = """
import sys
from confluent_kafka import Producer
producer = Producer({"bootstrap.servers": sys.argv[1], "enable.idempotence": True, "log_level": 0, "linger.ms": 20,
                     "queue.buffering.max.messages": 10_000_000})
for number in range(int(sys.argv[2])):
    producer.produce("bench", b"%100d" % number, b"%d" % number)
sys.exit(producer.flush(600))
"""


def main(arguments: Sequence[str] | None = None) -> None:
    """Print the CPU times."""
    parser = argparse.ArgumentParser(description="Measure the cost of the verdict about an application.")
    parser.add_argument("--records", type=int, default=1_000_000, help="the number of records to write")
    records = parser.parse_args(arguments).records
    with LiveCluster({"bench": 3}) as cluster:
        cluster.inject("lost-ack")
        began_s = time.process_time()
        subprocess.run([sys.executable, "-c", _PRODUCER, cluster.bootstrap_servers, str(records)], check=True)
        served_s = time.process_time()
        result = cluster.result()
    checked_s = time.process_time()
    with tempfile.TemporaryDirectory() as store:
        result.store(Path(store), "bench", with_records=True)
    print(
        f"{result.data['application']['acknowledged']:,} records, {result.verdict.upper()}: "
        f"serving {served_s - began_s:.1f} CPU-s, verdict {checked_s - served_s:.1f} CPU-s "
        f"(ratio {(checked_s - served_s) / (served_s - began_s):.1f}), "
        f"storing {time.process_time() - checked_s:.1f} CPU-s",
        *result.data["evidence"]["gaps"],
        sep="\n",
    )


if __name__ == "__main__":
    main()
