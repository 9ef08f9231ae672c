"""Clients that avoid the known risks of a setting, so that a seed can choose the setting and still be valid.

If the user chooses such a setting, the clients stay as they are, and a run shows the risk.
"""

from typing import Any

from fencepost.harness.simulation.workload import Operations


def with_epoch_per_transaction(operations: Operations) -> Operations:
    """Return the workload with a new producer for each transaction, as Flink's sink has.

    In protocol version 1, that keeps a late request of one transaction from acting on the next (KAFKA-17754).
    """
    result: Operations = []
    for operation in operations:
        if operation["f"] == "txn" and operation.get("quiet") != "service":
            same: dict[str, Any] = {
                name: operation[name] for name in ("at_us", "client", "key", "timeout_us", "quiet") if name in operation
            }
            result.append({**same, "f": "init-transactions"})
        result.append(operation)
    return result


def without_idempotence(operations: Operations) -> Operations:
    """Return the workload without idempotent plain producers. A partition that forgets one accepts its duplicates."""
    return [
        {name: value for name, value in operation.items() if name not in ("batches", "linger_us", "restart")}
        | {"idempotent": False}
        if operation["f"] == "produce" and operation.get("quiet") != "service"
        else operation
        for operation in operations
    ]
