"""Measures the CPU time of the Kafka Streams example with `--virtual-time` and with `--skip-waits`.

    python -m benchmarks.java_programs [--scenarios NAME...]

It needs JDK 25 and Maven. Each figure is that of a whole command, with its JVMs. The one with virtual time includes the
start of its only JVM, so use several scenarios.
"""

import argparse
import resource
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

_EXAMPLE = Path(__file__).parents[1] / "examples" / "kafka_streams"
_SCENARIOS = ("lost-ack", "leader-crash", "crash-before-commit", "crash-after-commit", "zombie")


def cpu_of_children_s() -> float:
    """Return the CPU time of all processes that have ended."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main(arguments: Sequence[str] | None = None) -> None:
    """Print a line for each clock."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--scenarios", nargs="+", default=_SCENARIOS)
    schedules = [f"--schedule={name}" for name in parser.parse_args(arguments).scenarios]
    with tempfile.TemporaryDirectory() as temporary:
        folder = shutil.copytree(_EXAMPLE, Path(temporary, "example"))
        subprocess.run(["mvn", "-B", "-q", "--strict-checksums", "package"], cwd=folder, check=True)
        for clock in ("--virtual-time", "--skip-waits"):
            before_s = cpu_of_children_s()
            command = [sys.executable, "-m", "fencepost", "exec", clock, "--jobs=1", *schedules]
            code = subprocess.run(command, cwd=folder, capture_output=True).returncode
            print(f"{clock:15} {cpu_of_children_s() - before_s:6.0f} CPU-seconds, exit code {code}")


if __name__ == "__main__":
    main()
