"""The header of a recording: the history of a user's own system, as `exercise` records it.

A saved recording is EDN or JSON Lines whose first line is `{"type": "meta", "recording": 1, "unit": "ns"}`. Its
values are those that the model expects, so they are not interpreted. Each fault is one line of the nemesis, with the
type `fail` if the system refused it. `convert` drops the first line, and so makes an ordinary history of it.
"""

from typing import Any, Protocol, runtime_checkable

from fencepost.histories.foreign.operations import HistoryOp

#: The number of the format.
RECORDING_FORMAT = 1
#: Matches the start of each saved recording.
RECORDING_SIGNATURE = rb'\{(?:"type": "meta", "recording": |:type "meta", :recording )\d'


@runtime_checkable
class RecordedHistory(Protocol):
    """A recording in memory, with the name of its system and the unit of its times."""

    system: str
    unit: str

    def events(self) -> list[HistoryOp]:
        """Return the events of the clients and of the nemesis, in the order of their times."""


def recording_header(unit: str) -> dict[str, Any]:
    """Return the fields of the first line."""
    return {"type": "meta", "recording": RECORDING_FORMAT, "unit": unit}


def is_recording_header(fields: dict[Any, Any]) -> bool:
    """Return whether a line is the header of a recording, in any format."""
    return fields.get("type") == "meta" and type(fields.get("recording")) is int and "unit" in fields
