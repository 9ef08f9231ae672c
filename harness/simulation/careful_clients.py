"""Rewrites a generated workload so that its clients avoid a known risk of a Kafka setting.

A simulated run may get random settings from its seed. With some of them, real Kafka breaks a guarantee unless the
clients take care, and such a run must not be reported as a new bug. If the user chooses such a setting, the clients
stay as they are, and a run shows the risk.

A workload is a list of operations: dicts with a kind (`f`), a start time (`at_us`) and a client. In a transaction
("txn"), `key` is the transactional id.
"""

from typing import Any

from fencepost.harness.simulation.workload import Operations

#: The fields of a produce that need idempotence: several batches in flight, and a new producer id or epoch.
_IDEMPOTENT_ONLY = ("batches", "linger_us", "restart")


def with_epoch_per_transaction(operations: Operations) -> Operations:
    """Return the workload with a new producer for each transaction, as Flink's sink has.

    In protocol version 1, that keeps a late request of one transaction from acting on the next (KAFKA-17754).
    """
    result: Operations = []
    for operation in operations:
        if operation["f"] == "txn" and not _is_recovery_test(operation):
            same: dict[str, Any] = {
                name: operation[name] for name in ("at_us", "client", "key", "timeout_us", "quiet") if name in operation
            }
            result.append({**same, "f": "init-transactions"})
        result.append(operation)
    return result


def without_idempotence(operations: Operations) -> Operations:
    """Return the workload without idempotent plain producers. A partition that forgets one accepts its duplicates."""
    result: Operations = []
    for operation in operations:
        if operation["f"] == "produce" and not _is_recovery_test(operation):
            fields = {name: value for name, value in operation.items() if name not in _IDEMPOTENT_ONLY}
            result.append(fields | {"idempotent": False})
        else:
            result.append(operation)
    return result


def _is_recovery_test(operation: dict[str, Any]) -> bool:
    """Whether the operation tests that the cluster works again after all faults have ended."""
    return operation.get("quiet") == "service"
