"""The header of a recording: the history of a user's own system, as `exercise` records it.

A saved recording is EDN or JSON Lines whose first line is `{"type": "meta", "recording": 2, "unit": "ns"}`. If
the system has deadlocked or exited without a fault, that line also has `failures`, a list of sentences; such a
recording is INVALID. Its values are those that the model expects, so they are not interpreted. Each fault is one line
of the nemesis, with the type `fail` if the system refused it. `convert` drops the first line, and so makes an ordinary
history of it.
"""

from typing import Any, Protocol, runtime_checkable

from fencepost.histories.foreign.operations import HistoryOp

#: The number of the format.
RECORDING_FORMAT = 2
#: Matches the start of each saved recording.
RECORDING_SIGNATURE = rb'\{(?:"type": "meta", "recording": |:type "meta", :recording )\d'


@runtime_checkable
class RecordedHistory(Protocol):
    """A recording in memory, with the name of its system, the unit of its times, and the failures of its system."""

    system: str
    unit: str
    failures: list[str]

    def events(self) -> list[HistoryOp]:
        """Return the events of the clients and of the nemesis, in the order of their times."""

    def concluded(self, result: Any) -> Any:
        """Return the result of the history's check as the recording's test gets it."""


def recording_header(recording: RecordedHistory) -> dict[str, Any]:
    """Return the fields of the first line."""
    failures = {"failures": recording.failures} if recording.failures else {}
    return {"type": "meta", "recording": RECORDING_FORMAT, "unit": recording.unit, **failures}


def is_recording_header(fields: dict[Any, Any]) -> bool:
    """Return whether a line is the header of a recording, in any format."""
    return fields.get("type") == "meta" and type(fields.get("recording")) is int and "unit" in fields
