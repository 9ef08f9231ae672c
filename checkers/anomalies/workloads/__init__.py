"""Checkers for the workloads of Jepsen, elle-cli and Maelstrom that have a simple rule of their own.

    WORKLOADS["bank"].analyse(calls, total_amount=100).verdict

`model_aliases` maps all workloads of these tools to models.
"""

from fencepost.checkers.anomalies.report import AnomalyModel
from fencepost.checkers.anomalies.workloads import (
    bank,
    echo,
    eventual_counter,
    g2,
    insertion_order,
    long_fork,
    monotonic,
    set_full,
    total_queue,
    unique_ids,
)

#: By the names that `--model` takes.
WORKLOADS: dict[str, AnomalyModel] = {
    "bank": bank.MODEL,
    "long-fork": long_fork.MODEL,
    "set-full": set_full.MODEL,
    "total-queue": total_queue.MODEL,
    "unique-ids": unique_ids.MODEL,
    **insertion_order.MODELS,
    "monotonic": monotonic.MODEL,
    "g2": g2.MODEL,
    "pn-counter": eventual_counter.MODEL,
    "echo": echo.MODEL,
}
