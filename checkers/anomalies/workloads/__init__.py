"""Workloads of Jepsen, elle-cli and Maelstrom that are judged by a rule of their own, each by a look at all it read.

    WORKLOADS["bank"].analyse(calls, total_amount=100).verdict

A rule is a module here. `their_names` lists all that these tools have, and what judges it.
"""

from fencepost.checkers.anomalies.report import AnomalyModel
from fencepost.checkers.anomalies.workloads import (
    bank,
    echo,
    eventual_counter,
    g2,
    insertion_order,
    long_fork,
    set_full,
    total_queue,
    unique_ids,
)

#: By the names under which the command line knows them.
WORKLOADS: dict[str, AnomalyModel] = {
    "bank": bank.MODEL, "long-fork": long_fork.MODEL, "set-full": set_full.MODEL, "total-queue": total_queue.MODEL,
    "unique-ids": unique_ids.MODEL, **insertion_order.MODELS, "g2": g2.MODEL, "pn-counter": eventual_counter.MODEL,
    "echo": echo.MODEL,
}
