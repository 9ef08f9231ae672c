"""Prints the ZooKeeper and KRaft table of docs/reference/figures.md from the output of `fencepost compare --json`.

fencepost compare --partitions 10,1000,10000,100000 --json | python tests/support/compare_table.py
"""

import json
import sys
from collections.abc import Iterator, Sequence
from typing import Any

from fencepost.harness.tools.advice.compare.benchmark import MODES
from fencepost.histories.text.durations import measured_duration

#: (measurement, figure, its words in the table)
_LINES = (
    ("failover", "first_change", "controller killed, until metadata can change"),
    ("failover", "last_writable", "controller killed, until its partitions are writable"),
    ("broker-crash", "recovered", "broker killed, until its partitions are writable"),
    ("controlled-shutdown", "ended", "controlled shutdown"),
    ("topic-create", "create", "creating a topic of ten partitions"),
    ("topic-create", "delete", "deleting it"),
)

#: (measurement, mode, partitions) -> figures
Measured = dict[tuple[str, str, int], dict[str, int]]


def measured_of(data: dict[str, Any]) -> Measured:
    """The figures of one JSON object."""
    return {(each["what"], each["mode"], each["partitions"]): each["figures_us"] for each in data["measured"]}


def rows(measured: Measured, partitions: Sequence[int]) -> Iterator[list[str]]:
    """The table's rows: a label, then both modes' figures for each number of partitions."""
    for what, figure, words in _LINES:
        cells = [
            " / ".join(measured_duration(measured[what, mode, count][figure]) for mode in MODES) for count in partitions
        ]
        yield [words, *cells]


def main() -> None:
    """Print the table in Markdown."""
    data = json.load(sys.stdin)
    partitions = data["partitions"]
    print(" | ".join(["| partitions", *(f"{count:,}" for count in partitions)]) + " |")
    print("|" + " --- |" * (1 + len(partitions)))
    for row in rows(measured_of(data), partitions):
        print("| " + " | ".join(row) + " |")


if __name__ == "__main__":
    main()
