"""Rewrites a generated workload so that its clients avoid a known risk of a Kafka setting.

A simulated run may get random settings from its seed. With some of them, real Kafka breaks a guarantee unless the
clients take care, and such a run must not be reported as a new bug. If the user chooses such a setting, the clients
stay as they are, and a run shows the risk.

In a transaction ("txn"), `key` is the transactional id.
"""

from fencepost.harness.spec.generators.clients import Operations
from fencepost.histories.workload import Op

#: The fields of a produce that need idempotence: several batches in flight, and a new producer id or epoch.
_IDEMPOTENT_ONLY = ("batches", "linger_us", "restart")


def with_epoch_per_transaction(operations: Operations) -> Operations:
    """Return the workload with a new producer for each transaction, as Flink's sink has.

    In protocol version 1, that keeps a late request of one transaction from acting on the next (KAFKA-17754).
    """
    result: Operations = []
    for operation in operations:
        if operation.f == "txn" and not _is_recovery_test(operation):
            same = operation.only("at_us", "client", "key", "timeout_us", "quiet")
            result.append(same | Op("init-transactions"))
        result.append(operation)
    return result


def without_idempotence(operations: Operations) -> Operations:
    """Return the workload without idempotent plain producers. A partition that forgets one accepts its duplicates."""
    result: Operations = []
    for operation in operations:
        if operation.f == "produce" and not _is_recovery_test(operation):
            result.append(operation.without(*_IDEMPOTENT_ONLY) | Op(idempotent=False))
        else:
            result.append(operation)
    return result


def _is_recovery_test(operation: Op) -> bool:
    """Whether the operation tests that the cluster works again after all faults have ended."""
    return operation.quiet == "service"
