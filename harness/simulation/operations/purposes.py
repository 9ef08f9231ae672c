"""Tells the checkers, in the history's header, what the hand-written operations of a workload are meant to test."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.histories.vocabulary.operations import COMMIT, PIPELINE, POLL, PRODUCE, SEND


def purposes_in_header(workload: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Return the header fields about the operations that are `asked`. Empty fields are left out.

    `asked_operations`, `service_operations`: see `checkers.kafka.run.asked_operations`.
    `asked_acks`: the values other than -1 with which they produce. `optional_writes`: every produce may fail.
    """
    asked = [operation for operation in workload if operation.get("asked")]
    added = Counter(purpose for one in workload if one.get("quiet") == "service" for purpose in _purposes(one))
    fields = {
        "asked_operations": sorted({purpose for one in asked for purpose in _purposes(one)}),
        "service_operations": dict(added) if asked else {},
        "optional_writes": {one.get("asked") for one in workload if one["f"] == "produce"} == {False},
        "asked_acks": sorted({one["acks"] for one in asked if one.get("acks", -1) != -1}),
    }
    return {name: value for name, value in fields.items() if value}


def _purposes(operation: Mapping[str, Any]) -> list[str]:
    if operation["f"] != "txn":
        return [purpose for purpose in (PRODUCE, POLL) if purpose == operation["f"]]
    if "output" in operation:
        return [PIPELINE]
    sends = any(step[0] == "send" for step in operation.get("steps", ()))
    return [*[SEND] * sends, *[COMMIT] * (operation.get("end", "commit") == "commit")]
