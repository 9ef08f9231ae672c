"""Measures the whole of `fencepost check` on Porcupine's format, beside a Go program with the same model."""

import sys
from itertools import product
from pathlib import Path
from statistics import median

from benchmarks.isolation import Measured, measure
from benchmarks.ported_histories import PortedHistory

PORTED_CASES = {
    "command: Porcupine's format, built-in model": PortedHistory("register", 100_000),
    "command: own model with structs": PortedHistory("objects", 100_000),
    "command: own streams, 3 % timeouts": PortedHistory("stream", 100_000, timeouts=0.03),
}
SURVEY = "survey"
_KINDS = ("register", "objects", "queue", "stream", "lease")
#: The operations, the clients and the share of timeouts.
_SIZES = ((80, 5, 0.1), (200, 8, 0.03), (400, 5, 0.03), (400, 3, 0.07), (2_000, 5, 0.0))
_RUNS, _SEEDS = 7, 4
#: The survey's goal: what Porcupine decides within the first time, we decide within the second.
_QUICK_S, _GOAL_S = 0.2, 2


def _commands(history: PortedHistory, porcupine: Path | None, folder: Path, timeout_s: float) -> list[list[str]]:
    path = str(history.write(folder / "operations.jsonl"))
    own = f"--model={Path(__file__).with_name('ported_models.py')}:{history.kind.capitalize()}"
    model = ["--model=register", "--initial=0"] if history.kind == "register" else [own]
    ours = [sys.executable, "-m", "fencepost", "check", *model, f"--time-limit={timeout_s}s", path]
    return [ours, [str(porcupine), history.kind, str(int(timeout_s)), "ported", path]] if porcupine else [ours]


def print_ported_table(names: list[str], porcupine: Path | None, folder: Path, timeout_s: float) -> None:
    """Print the median run of each process. The two alternate, and the ratio is the median of Porcupine's to ours."""
    print(
        f"{'whole process, 100,000 operations':44}{'Fencepost':^32}" + (f"{'Porcupine':^32}ratio" if porcupine else "")
    )
    for name in names:
        commands = _commands(PORTED_CASES[name], porcupine, folder, timeout_s)
        rounds = [[measure(command, 1) for command in commands] for _ in range(_RUNS)]
        columns = " ".join(sorted(runs)[_RUNS // 2].words() for runs in zip(*rounds, strict=True))
        ratio = f"{median(theirs.cpu_s / ours.cpu_s for ours, theirs in rounds):6.2f}" if porcupine else ""
        print(f"{name:44}{columns}{ratio}", flush=True)


def _decides(result: Measured, limit_s: float = _GOAL_S) -> bool:
    return result.verdict in ("VALID", "INVALID") and result.cpu_s <= limit_s


def print_survey(porcupine: Path, folder: Path, timeout_s: float) -> None:
    """Print how many short histories of each model are decided in time, and each one that we lose."""
    for kind in _KINDS:
        pairs = []
        for seed, (size, is_bad, _) in enumerate(product(_SIZES, (False, True), range(_SEEDS))):
            history = PortedHistory(kind, *size, is_bad, seed)
            ours, theirs = (measure(command, 1) for command in _commands(history, porcupine, folder, timeout_s))
            pairs.append((ours, theirs))
            if _decides(theirs) and (not _decides(ours) or ours.verdict != theirs.verdict):
                print(f"  lost: {history}: {ours.words()} Porcupine {theirs.words()}")
        quick = [ours for ours, theirs in pairs if _decides(theirs, _QUICK_S)]
        by_us, by_them = (sum(map(_decides, results)) for results in zip(*pairs, strict=True))
        print(
            f"{kind}: of {len(pairs)}, we decide {by_us} and Porcupine {by_them} within {_GOAL_S} s; of the "
            f"{len(quick)} that it decides within {_QUICK_S} s, we decide {sum(map(_decides, quick))}, "
            f"the slowest in {max((ours.cpu_s for ours in quick), default=0):.2f} s",
            flush=True,
        )
