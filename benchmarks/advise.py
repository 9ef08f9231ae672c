"""Measures the CPU time of a default `fencepost advise`, including its random runs and shrinking.

    python -m benchmarks.advise [NAME ...]

Each case runs in a new process, so startup time is included. The exit code is 1 if a case exceeds 30 CPU-seconds.
"""

import json
import resource
import subprocess
import sys
import tempfile
from pathlib import Path

from benchmarks.simulation import cost_of
from fencepost.harness.spec.run_spec import RunSpec

TARGET_CPU_S = 30
_SAFE = "default.replication.factor=3\nmin.insync.replicas=2\n"
_BROKER = (
    "process.roles=broker\nnode.id={id}\ncontroller.quorum.voters=201@a:9093,202@b:9093,203@c:9093\n"
    "controller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://:9092\n"
    "log.dirs=/srv/kafka\neligible.leader.replicas.enable=false\n"
)
_ON_ZOOKEEPER = "broker.id={id}\nzookeeper.connect=a:2181,b:2181,c:2181\nlog.dirs=/srv/kafka\n"
#: The defaults of Amazon MSK with three zones, as far as they affect data loss.
_MSK = _SAFE + "unclean.leader.election.enable=true\nbroker.rack=zone-{rack}\n"
#: name -> (the number of brokers, the template of their properties files)
CASES = {
    "kafka-defaults": (3, _BROKER),
    "recommended": (3, _BROKER + _SAFE),
    "msk": (3, _BROKER + _MSK),
    "msk-zookeeper": (3, _ON_ZOOKEEPER + _MSK),
    "6-brokers-3-racks": (6, _BROKER + _SAFE + "broker.rack=zone-{rack}\n"),
    "minimum-of-1": (3, _BROKER + "default.replication.factor=3\n"),
    "100-brokers-3-racks": (100, _BROKER + _SAFE + "broker.rack=zone-{rack}\n"),
}


def cpu_s_of(brokers: int, properties: str) -> float:
    """Return the CPU-seconds of one `fencepost advise`. Raises AssertionError if it gives no result."""
    with tempfile.TemporaryDirectory() as directory:
        for broker in range(1, brokers + 1):
            Path(directory, f"{broker}.properties").write_text(properties.format(id=broker, rack=broker % 3))
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        done = subprocess.run(
            [
                sys.executable,
                "-m",
                "fencepost",
                "advise",
                "--json",
                "--jobs",
                "1",
                "--server-properties",
                directory,
                "--store",
                str(Path(directory, "store")),
            ],
            capture_output=True,
            text=True,
            check=False,
        )
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
    assert done.stdout, done.stderr
    assert json.loads(done.stdout)["verdict"] != "unknown", done.stdout
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main(names: list[str]) -> bool:
    """Print each case's cost, also as a multiple of a default run. Return whether all cases meet the target."""
    seed_s = sum(cost_of(RunSpec(seed=seed))[0] for seed in range(5)) / 5
    costs_s = []
    for name in names or CASES:
        costs_s.append(cpu_s_of(*CASES[name]))
        print(
            f"advise, {name:<20} {costs_s[-1]:6.1f} CPU-seconds (target {TARGET_CPU_S})   "
            f"{costs_s[-1] / seed_s:4.0f} default seeds",
            flush=True,
        )
    return max(costs_s) <= TARGET_CPU_S


if __name__ == "__main__":
    if not set(sys.argv[1:]) <= set(CASES):
        sys.exit(f"the cases are {', '.join(CASES)}")
    sys.exit(0 if main(sys.argv[1:]) else 1)
