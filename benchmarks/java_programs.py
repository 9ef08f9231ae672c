"""Measures the Kafka Streams example: its CPU time with `--virtual-time` and `--skip-waits`, or a campaign's memory.

    python -m benchmarks.java_programs [--scenarios NAME...]
    python -m benchmarks.java_programs --minutes N [--protocol streams] [--rate N]

It needs Linux, JDK 25 and Maven. Each figure is that of a whole command, with its JVMs and its two runs without faults.
The one with virtual time includes the starts of two JVMs, so use several scenarios. A campaign keeps its failures in
./store.
"""

import argparse
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

_EXAMPLE = Path(__file__).parents[1] / "examples" / "kafka_streams"
_SCENARIOS = ("lost-ack", "leader-crash", "crash-before-commit", "crash-after-commit", "zombie")
_EXEC = (sys.executable, "-m", "fencepost", "exec", "--jobs=1")
_SAMPLE_S, _PARTS, _MOST_RUNS = 1, 4, 100


def cpu_of_children_s() -> float:
    """Return the CPU time of all processes that have ended."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def family_of(pid: int) -> Iterator[int]:
    """Yield a process and its descendants. Raises OSError if one ends meanwhile."""
    yield pid
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        for child in children.read_text().split():
            yield from family_of(int(child))


def resident_mb(pid: int) -> int:
    """Return the resident memory of a process and its descendants. Raises OSError if one ends meanwhile."""
    pages = sum(int(Path(f"/proc/{member}/statm").read_text().split()[1]) for member in family_of(pid))
    return pages * resource.getpagesize() >> 20


def compare_clocks(folder: Path, scenarios: Sequence[str]) -> None:
    """Print the CPU time of the scenarios with each clock."""
    for clock in ("--virtual-time", "--skip-waits"):
        before_s = cpu_of_children_s()
        command = [*_EXEC, clock, *(f"--schedule={name}" for name in scenarios)]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
        verdict = (done.stdout or done.stderr).partition("\n")[0]
        print(f"{clock:15} {cpu_of_children_s() - before_s:6.0f} CPU-seconds   {verdict}")


def watch_memory(folder: Path, minutes: int) -> None:
    """Print a campaign's result, its CPU time, and its highest memory in each quarter of its time."""
    before_s, samples = cpu_of_children_s(), list[int]()
    limits = f"--runs={_MOST_RUNS}", f"--time-limit={minutes}m", "--no-shrink"
    command = [*_EXEC, "--virtual-time", *limits, f"--store={Path('store').resolve()}"]
    with subprocess.Popen(command, cwd=folder) as campaign:
        while campaign.poll() is None:
            with suppress(OSError):
                samples.append(resident_mb(campaign.pid))
            time.sleep(_SAMPLE_S)
    quarters = (samples[part * len(samples) // _PARTS : (part + 1) * len(samples) // _PARTS] for part in range(_PARTS))
    highest = ", ".join(str(max(quarter, default=0)) for quarter in quarters)
    print(f"{cpu_of_children_s() - before_s:.0f} CPU-seconds; MB in each quarter: {highest}")


def main(arguments: Sequence[str] | None = None) -> None:
    """Build a copy of the example, and measure it."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--scenarios", nargs="+", default=_SCENARIOS)
    parser.add_argument("--minutes", type=int, help="measure the memory of a campaign of this length")
    parser.add_argument("--rate", type=int, default=10, help="payments a second")
    parser.add_argument("--protocol", choices=("classic", "streams"), default="classic")
    options = parser.parse_args(arguments)
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(shutil.copytree(_EXAMPLE, Path(temporary, "example")))
        settings = folder / "fencepost.toml"
        text = settings.read_text().replace('"classic"', f'"{options.protocol}"')
        settings.write_text(text.replace("rate = 10", f"rate = {options.rate}"))
        subprocess.run(["mvn", "-B", "-q", "--strict-checksums", "package"], cwd=folder, check=True)
        if options.minutes:
            watch_memory(folder, options.minutes)
        else:
            compare_clocks(folder, options.scenarios)


if __name__ == "__main__":
    main()
