"""Measures `fencepost check` on register transactions, and optionally compares the weak levels with AWDIT.

    python -m benchmarks.isolation [--awdit EXECUTABLE] [--weak 100000 1000000] [--exact 10000] [--runs 3]

Each check is a process of its own that reads a file. The figures are its CPU time and its peak memory, of its fastest
run. Transactions have 6 steps on 1,000 keys, in 20 sessions. AWDIT (https://github.com/lassemoldrup/AWDIT) reads
Plume's format. Each weak level is measured on a valid history, and on one with one anomaly. Up to 100,000 transactions,
the Python engine is measured too, once. A ratio is the row's first time divided by the time before the ratio.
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
from typing import Any, NamedTuple

from benchmarks.databases import Workload, history
from fencepost.histories.pairing import Call

#: Level -> AWDIT's name. Its levels include session order, and its read committed is monotonic atomic view.
_WEAK = {
    "read-committed": "read-committed",
    "strong-session-monotonic-atomic-view": "read-committed",
    "strong-session-read-atomic": "read-atomic",
    "strong-session-causal": "causal",
}
_MOST_FOR_PYTHON = 100_000
_FAILED = "failed"
_VERDICT = re.compile(r"^(VALID|INVALID|UNKNOWN|Consistent|Inconsistent)", re.MULTILINE)


class Measured(NamedTuple):
    """One check. `verdict` is the program's own word, or `failed`."""

    cpu_s: float
    peak_bytes: int
    verdict: str

    def words(self) -> str:
        """Return the columns of a table."""
        return f"{self.cpu_s:7.2f} s {self.peak_bytes / 1e6:5.0f} MB {self.verdict:<12}"


def measure(command: list[str], runs: int) -> Measured:
    """Run the command, and return its fastest run."""
    found = []
    for _ in range(runs):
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


def _plume(calls: list[Call], first: int = 0) -> str:
    return "".join(
        f"{f}({key},{value or 0},{call.process},{number})\n"
        for number, call in enumerate(calls, first)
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
        "--time-limit=1h",
    ]


def _add_anomaly(files: dict[str, Path], workload: Workload, level: str) -> None:
    """Append transactions on new keys. No single read shows their anomaly, so it takes the whole check."""
    x, y, start = workload.keys, workload.keys + 1, 2 * workload.transactions
    plans: list[list[list[Any]]] = [[["w", x, 1]], [["r", x, 1], ["w", x, 2], ["w", y, 2]], [["r", y, 2], ["r", x, 1]]]
    if level == "read-committed":
        plans = [[["w", x, 1], ["r", y, 1]], [["w", y, 1], ["r", x, 1]]]
    elif level.endswith("read-atomic"):
        plans[-1].reverse()
    elif level.endswith("causal"):
        plans[-1:] = [[["r", y, 2], ["w", y, 3]], [["r", y, 3], ["r", x, 1]]]
    calls = [
        Call(start + 2 * n, start + 2 * n + 1, "ok", n, "txn", None, steps, steps, None, {}, {}, 0, 0)
        for n, steps in enumerate(plans)
    ]
    for name, text in ("Plume", _plume(calls, workload.transactions)), ("JSON Lines", _json_lines(calls)):
        with files[name].open("a", encoding="utf-8") as file:
            file.write(text)


def _weak_levels(transactions: int, awdit: Path | None, folder: Path, runs: int) -> None:
    files = _files(workload := Workload(transactions, snapshots=True), folder)
    sizes = {path: path.stat().st_size for path in files.values()}
    for level in _WEAK:
        _weak_level(files, transactions, level, awdit, runs)
        _add_anomaly(files, workload, level)
        _weak_level(files, transactions, level, awdit, runs)
        for path, size in sizes.items():
            os.truncate(path, size)


def _weak_level(files: dict[str, Path], transactions: int, level: str, awdit: Path | None, runs: int) -> None:
    peer = awdit and measure([str(awdit), "check", "-i", _WEAK[level], str(files["Plume"])], runs)
    if peer and peer.verdict == _FAILED:
        sys.exit(f"--awdit {awdit}: `check -i {_WEAK[level]}` printed no verdict; give the path of AWDIT 0.2")
    for name, path in files.items():
        ours = measure(_check(path, level), runs)
        python = measure([*_check(path, level), "--engine=pure"], 1) if transactions <= _MOST_FOR_PYTHON else None
        others = {"AWDIT": peer, "Python": python}.items()
        beside = "".join(f" {who} {one.words()} {ours.cpu_s / one.cpu_s:5.2f}" for who, one in others if one)
        print(f"{transactions:>9,} {level:<37}{name:<11}{ours.words()}{beside}", flush=True)


def _exact_levels(transactions: int, folder: Path, runs: int) -> None:
    for level, snapshots in (("serializable", False), ("snapshot-isolation", True)):
        for name, path in _files(Workload(transactions, snapshots=snapshots), folder).items():
            ours = measure(_check(path, level), runs)
            print(f"{transactions:>9,} {level:<37}{name:<11}{ours.words()}", flush=True)


def main(arguments: list[str] | None = None) -> None:
    """Print a line for each level and format."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.isolation", description=__doc__.splitlines()[0])
    parser.add_argument("--awdit", type=_awdit, metavar="EXECUTABLE", help="compare with the AWDIT at this path")
    parser.add_argument(
        "--weak",
        type=int,
        nargs="+",
        default=[100_000, 1_000_000],
        metavar="N",
        help="transactions for the weak levels",
    )
    parser.add_argument("--exact", type=int, default=10_000, metavar="N", help="transactions for the exact levels")
    parser.add_argument("--runs", type=int, default=3, metavar="N", help="the runs of each check")
    options = parser.parse_args(arguments)
    if options.runs < 1:
        parser.error("--runs must be above 0")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        for transactions in filter(None, options.weak):
            _weak_levels(transactions, options.awdit, folder, options.runs)
        if options.exact > 0:
            _exact_levels(options.exact, folder, options.runs)


if __name__ == "__main__":
    main()
