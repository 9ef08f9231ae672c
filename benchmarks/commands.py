"""Measures the CPU time of each command, the Python API and pytest, on small input and on ten times the usual size.

    python -m benchmarks.commands [WORD ...]

A WORD selects the rows that have it. The small run lasts 3 simulated seconds, and the large one 150. Commands that need
Java or a client library have benchmarks of their own. Each figure is one whole process, with its children.
"""

import resource
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

_SIZES = {"small": "3s", "large": "150s"}
_TEST = """
def test_it(cluster):
    write = dict(at="1s", client=0, f="produce", topic="orders", partition=0, count=1, acks=-1, idempotent=True)
    cluster.run([], [dict(write, times={count}, every="1ms")]).assert_valid()
"""
_RUN = "-m fencepost run --seed 1 --duration {duration} --store {size}"
#: The arguments of Python. The first stores the run that the others read.
_ROWS = (
    _RUN,
    *(f"-m fencepost {command} {{size}}/kraft-1" for command in ("check", "replay", "report", "debug")),
    "-m fencepost convert {size}/kraft-1 --to text",
    "-m fencepost campaign --runs 1 --jobs 1 --duration {duration} --store campaign-{size}",
    "-m pytest -q -p no:cacheprovider test_{size}.py",
    *(f"-m fencepost {command}" for command in ("--help", "bugs", "faults", "run --help", "exec --help")),
    "-m fencepost advise --server-properties server.properties",
    "-c 'import fencepost'",
    '-c \'from fencepost import open_run; open_run("{size}/kraft-1").at("2s")\'',
    "-m pytest -q -p no:cacheprovider test_other.py",
    "-m pytest -q -p no:cacheprovider -p no:fencepost test_other.py",
)


def _cpu_seconds(arguments: str, folder: Path) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    command = [sys.executable, *shlex.split(arguments)]
    done = subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode and "advise" not in command:
        sys.exit(f"python {arguments} has failed:\n{done.stdout}{done.stderr}")
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main(words: list[str]) -> None:
    """Print a line for each row that has one of the words, or for all."""
    rows = [row for row in _ROWS if not words or any(word in row for word in words)]
    if _RUN not in rows and any("kraft-1" in row for row in rows):
        rows.insert(0, _RUN)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "server.properties").write_text("default.replication.factor=3\nmin.insync.replicas=2\n")
        (folder / "test_other.py").write_text("def test_nothing(): pass\n")
        for size, count in zip(_SIZES, (10, 2_000), strict=True):
            (folder / f"test_{size}.py").write_text(_TEST.format(count=count))
        for row in rows:
            commands = dict.fromkeys(row.format(size=size, duration=duration) for size, duration in _SIZES.items())
            figures = "".join(f"{_cpu_seconds(command, folder):8.2f} s" for command in commands)
            print(f"{figures:20}  python {next(iter(commands))}", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
