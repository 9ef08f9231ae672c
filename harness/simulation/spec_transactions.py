"""Validates the operations `txn` and `init-transactions` of a workload. `model.client.transactions` runs them."""

from typing import Any

from fencepost.histories.errors import InputError

TRANSACTIONAL = ("txn", "init-transactions")
MAX_STEPS = MAX_RECORDS = 1000
_ENDS = ("commit", "abort", "crash")
_FORMS = ('["send", topic, partition], ["send-too-large", topic, partition], ["poll"], ["flush"], ["offsets"], '
          '["offsets", topic, partition, offset], ["pause", microseconds] or ["lose-group", "leave" or "crash"]')


def check_transaction(operation: dict[str, Any], where: str) -> None:
    """Raise InputError if no client could run the operation."""
    steps = operation.get("steps", [])
    for name, is_valid, expected in (
        ("key", isinstance(operation.get("key"), str) and operation["key"], "the transactional id"),
        ("steps", isinstance(steps, list) and len(steps) <= MAX_STEPS, f"a list of at most {MAX_STEPS} steps"),
        ("end", operation.get("end", "commit") in _ENDS, "commit, abort or crash"),
        ("timeout_us", _is_whole(operation.get("timeout_us", 1), 1), "a whole number from 1"),
        ("attempts", _is_whole(operation.get("attempts", 1), 1), "a whole number from 1"),
        ("output", isinstance(operation.get("output", ""), str), "the name of a topic"),
    ):
        if not is_valid:
            raise InputError(f"{where}: {name} is {operation.get(name)!r:.60}; it must be {expected}")
    for step in steps:
        if not _is_step(step):
            raise InputError(f"{where}: the step {step!r:.60} must be one of {_FORMS}")
    if (["poll"] in steps or "output" in operation) and not (
            isinstance(operation.get("group"), str) and isinstance(operation.get("topics"), list)):
        raise InputError(f"{where}: a transaction that polls needs a group and a list of topics")
    if any(step[0] == "offsets" and step[1:] for step in steps) and ("group" not in operation or "output" in operation):
        raise InputError(f"{where}: a transaction that names its offsets needs a group, and must have no output")


def _is_step(step: Any) -> bool:
    match step:
        case ["send" | "send-too-large", str(), partition]:
            return _is_whole(partition, 0)
        case ["send", str(), partition, count]:
            return _is_whole(partition, 0) and _is_whole(count, 1) and count <= MAX_RECORDS
        case ["offsets", str(), partition, offset]:
            return _is_whole(partition, 0) and _is_whole(offset, 0)
        case ["pause", time_us]:
            return _is_whole(time_us, 0)
        case ["poll" | "flush" | "offsets"] | ["lose-group", "leave" | "crash"]:
            return True
    return False


def _is_whole(value: Any, low: int) -> bool:
    return type(value) is int and value >= low
