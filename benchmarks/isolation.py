"""Measures `fencepost check` on register transactions, and optionally compares the weak levels with AWDIT.

    python -m benchmarks.isolation [--awdit EXECUTABLE] [--weak 100000] [--exact 10000]

Each check is a process of its own that reads a file. The figures are its CPU time and its peak memory, the smallest of
three runs. Transactions have 6 steps on 1,000 keys, in 20 sessions. AWDIT (https://github.com/lassemoldrup/AWDIT) reads
Plume's format. The last column is Fencepost's time divided by AWDIT's.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path
from typing import NamedTuple

from benchmarks.databases import Workload, history
from fencepost.histories.pairing import Call

#: Level -> AWDIT's name. Its levels include session order, and its read committed is monotonic atomic view.
_WEAK = {
    "read-committed": "read-committed",
    "strong-session-monotonic-atomic-view": "read-committed",
    "strong-session-read-atomic": "read-atomic",
    "strong-session-causal": "causal",
}
_RUNS = 3
_FAILED = "failed"
_VERDICT = re.compile(r"^(VALID|INVALID|UNKNOWN|Consistent|Inconsistent)", re.MULTILINE)


class Measured(NamedTuple):
    """One check. `verdict` is the program's own word, or `failed`."""

    cpu_s: float
    peak_bytes: int
    verdict: str

    def words(self) -> str:
        """Return the columns of a table."""
        return f"{self.cpu_s:7.2f} s {self.peak_bytes / 1e6:5.0f} MB {self.verdict:<11}"


def measure(command: list[str]) -> Measured:
    """Run the command, and return its fastest run."""
    found = []
    for _ in range(_RUNS):
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
            assert process.stdout is not None
            verdict = _VERDICT.search(process.stdout.read())
            usage = os.wait4(process.pid, 0)[2]
        peak_bytes = usage.ru_maxrss * (1 if sys.platform == "darwin" else 1024)
        found.append(Measured(usage.ru_utime + usage.ru_stime, peak_bytes, verdict[0] if verdict else _FAILED))
    return min(found)


def _awdit(given: str) -> Path:
    found = shutil.which(given)
    if found is None:
        sys.exit(f"--awdit {given}: this is not an executable file; give the path of the program `awdit`")
    return Path(found).absolute()


def _plume(calls: list[Call]) -> str:
    return "".join(
        f"{f}({key},{value or 0},{call.process},{number})\n"
        for number, call in enumerate(calls)
        for f, key, value in call.result
    )


def _json_lines(calls: list[Call]) -> str:
    events = [(call.call, call.process, "invoke", call.argument) for call in calls] + [
        (call.ret, call.process, "ok", call.result) for call in calls
    ]
    return "".join(
        json.dumps({"time": time, "process": process, "type": type_, "f": "txn", "value": value}) + "\n"
        for time, process, type_, value in sorted(events)
    )


def _write(workload: Workload, folder: Path) -> dict[str, Path]:
    calls = history(workload)
    files = {"Plume": folder / "history.txt", "JSON Lines": folder / "history.jsonl"}
    files["Plume"].write_text(_plume(calls), encoding="utf-8")
    files["JSON Lines"].write_text(_json_lines(calls), encoding="utf-8")
    return files


def _files(workload: Workload, folder: Path) -> dict[str, Path]:
    """Write the history in another process, because a child's peak memory starts at that of its parent."""
    with ProcessPoolExecutor(1, get_context("spawn")) as process:
        return process.submit(_write, workload, folder).result()


def _check(path: Path, level: str) -> list[str]:
    return [
        sys.executable,
        "-m",
        "fencepost",
        "check",
        str(path),
        "--model",
        "rw-register",
        "--option",
        f"consistency_models={level}",
    ]


def _weak_levels(transactions: int, awdit: Path | None, folder: Path) -> None:
    files = _files(Workload(transactions, snapshots=True), folder)
    for level, theirs in _WEAK.items():
        peer = awdit and measure([str(awdit), "check", "-i", theirs, str(files["Plume"])])
        if peer and peer.verdict == _FAILED:
            sys.exit(f"--awdit {awdit}: `check -i {theirs}` printed no verdict; give the path of AWDIT 0.2")
        for name, path in files.items():
            ours = measure(_check(path, level))
            beside = f" AWDIT {peer.words()} {ours.cpu_s / peer.cpu_s:5.1f}" if peer else ""
            print(f"{transactions:>8,} {level:<37}{name:<11}{ours.words()}{beside}", flush=True)


def _exact_levels(transactions: int, folder: Path) -> None:
    for level, snapshots in (("serializable", False), ("snapshot-isolation", True)):
        for name, path in _files(Workload(transactions, snapshots=snapshots), folder).items():
            print(f"{transactions:>8,} {level:<37}{name:<11}{measure(_check(path, level)).words()}", flush=True)


def main(arguments: list[str] | None = None) -> None:
    """Print a line for each level and format."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.isolation", description=__doc__.splitlines()[0])
    parser.add_argument("--awdit", type=_awdit, metavar="EXECUTABLE", help="compare with the AWDIT at this path")
    parser.add_argument("--weak", type=int, default=100_000, metavar="N", help="transactions for the weak levels")
    parser.add_argument("--exact", type=int, default=10_000, metavar="N", help="transactions for the exact levels")
    options = parser.parse_args(arguments)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        if options.weak > 0:
            _weak_levels(options.weak, options.awdit, folder)
        if options.exact > 0:
            _exact_levels(options.exact, folder)


if __name__ == "__main__":
    main()
