"""Measures the memory of `fencepost check --model list-append` on valid histories, under its default limit of 2 GiB.

    python -m benchmarks.list_memory [TRANSACTIONS ...]

A transaction has one to four steps, and a list up to 64 elements.
"""

import sys
import tempfile
from multiprocessing import get_context
from pathlib import Path

from benchmarks.anomalies import lists
from benchmarks.isolation import measure
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats import write_edn


def write_history(transactions: int, path: Path) -> None:
    """Write a history as Jepsen does."""
    events = []
    for call in lists(transactions):
        assert call.ret is not None
        invoked = [[f, key, None if f == "r" else value] for f, key, value in call.result]
        events.append(HistoryOp(call.call, call.call, INVOKE, call.process, call.f, value=invoked))
        events.append(HistoryOp(call.ret, call.ret, OK, call.process, call.f, value=call.result))
    with path.open("w") as file:
        write_edn(sorted(events, key=lambda event: event.index), file)


def main() -> None:
    """Print a line for each size."""
    for transactions in [int(argument) for argument in sys.argv[1:]] or [100_000, 500_000]:
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "history.edn")
            # The peak of a child begins at the size of its parent, which must therefore stay small.
            writer = get_context("spawn").Process(target=write_history, args=(transactions, path))
            writer.start()
            writer.join()
            check = [sys.executable, "-m", "fencepost", "check", str(path), "--model=list-append", "--time-limit=1h"]
            print(f"{transactions:>9,} {measure(check, 1).words()}", flush=True)


if __name__ == "__main__":
    main()
