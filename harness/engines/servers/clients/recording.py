"""How the history records an operation of a real client, whichever library sends it, and when it is repeated."""

from typing import Any

from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.histories.event import FAIL
from fencepost.histories.workload import Op
from fencepost.model.client.classification import (
    ADMINISTRATION,
    BY_STATE,
    COMMIT,
    GROUP_DELETION,
    JOIN,
    PRODUCE,
    READS,
    is_definite,
    outcome,
)
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.model.protocol import errors

_REQUESTS = {"produce": PRODUCE, "commit-offsets": COMMIT, "subscribe": JOIN, "alter-share-offsets": GROUP_DELETION}
#: The fields of an operation that control the workload and are not part of the request.
_WORKLOAD_FIELDS = (
    "at_us",
    "client",
    "f",
    "key",
    "retry",
    "repeat_until_us",
    "insist",
    "latest_us",
    "queue",
    "pause_us",
    "asked",
    "entry",
)


def invocation_of(operation: Op, isolation_level: str, is_stable: bool) -> tuple[str | None, dict[str, Any]]:
    """Return an invocation's key and value, as simulated clients record them. The client adds records and positions.

    isolation_level: of a consumer whose operation names none.
    is_stable: an offset fetch waits for open transactions.
    """
    partition = f"{operation.topic}-{operation.partition}"
    match operation.f:
        case "produce":
            skew = {"skew_us": operation.skew_us} if operation.skew_us else {}
            return partition, {"acks": operation.acks, "idempotent": operation.idempotent, **skew}
        case "final-read":
            return partition, _isolation(operation.isolation_level)
        case "delete-records":
            return partition, {"offset": operation.offset}
        case "poll":
            instance = {"instance": operation.instance} if operation.instance else {}
            level = _isolation(operation.isolation_level or isolation_level)
            busy = {"busy_us": operation.busy_us} if operation.busy_us else {}
            paused = {"paused": [f"{topic}-{index}" for topic, index in operation.paused]} if operation.paused else {}
            return None, {"group": operation.group, **instance, **level, **busy, **paused}
        case "unsubscribe" | "commit-offsets":
            return operation.group, operation.only(*operation.java_calls).to_data()
        case "subscribe":
            return operation.group, {"topics": list(operation.topics)}
        case "list-offsets":
            return partition, {"timestamp": operation.timestamp or "latest", **_isolation(operation.isolation_level)}
        case "delete-offsets":
            return operation.group, {"partitions": [f"{topic}-{index}" for topic, index in operation.partitions]}
        case "delete-group" | "describe-group":
            return operation.group, {}
        case "fetch-offsets" | "final-offsets":
            partitions = [f"{topic}-{index}" for topic, index in operation.partitions]
            return operation.group, {"partitions": partitions, "require_stable": is_stable}
    return operation.key or None, operation.without(*_WORKLOAD_FIELDS).to_data()


def completion_of(f: str, error: str, in_doubt: bool, never_sent: bool) -> tuple[str, str]:
    """Return the type and the error of a failed operation. A read or an unsent request is `fail`.

    in_doubt: an earlier attempt may have taken effect.
    """
    is_harmless = f in READS or (never_sent and not in_doubt)
    is_unsent = never_sent and f not in READS and not is_refusal(error)
    type_ = FAIL if is_harmless else outcome(_REQUESTS.get(f, ADMINISTRATION), error, in_doubt)
    return type_, errors.NEVER_SENT if is_unsent else error


def is_hopeless(operation: Op, error: str) -> bool:
    """Return whether even an operation with `insist` is given up after this error."""
    return is_refusal(error) or (operation.f == "alter-config" and is_decided(error))


def _isolation(level: str | None) -> dict[str, Any]:
    """Return an invocation's field for the isolation level. The default, read_uncommitted, has none."""
    return {"isolation_level": level} if level == READ_COMMITTED else {}


def is_decided(error: str) -> bool:
    """Return whether a retry of an admin request would get the same error."""
    return is_definite(ADMINISTRATION, error) or error in BY_STATE or is_refusal(error)
