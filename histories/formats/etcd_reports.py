"""Reads what is special in a report of etcd's robustness tests: its responses and its watches.

Give `--model etcd-requests` the report's folder, with `client-N/operations.json` and `client-N/watch.json`, or with the
`full-history.json` of a report from before May 2023. Each layout since these tests got their name in February 2023 is
read. A field that a layout lacks, such as `Version` before 2025, is not checked, and a note says so. If only some
responses lack it, the verdict is not VALID.

The key, the value and the revision of each watch event must fit the requests, and so must a read of an old revision.
Messages call these `watch` and `old-range`, with the times between which their revision was made. The order and the
completeness of watches, their previous values and the members' data directories are not checked.
"""

from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

from fencepost.histories.event import INFO, OK
from fencepost.histories.foreign.context import WATCH_FILES, ReadContext, WatchEvent
from fencepost.histories.formats.json_values import read_values
from fencepost.histories.formats.outputs import Output
from fencepost.histories.formats.source import open_lines
from fencepost.histories.text.plurals import count

#: A response of each layout has one of these.
_MARKS = ("Persisted", "persisted", "PartialResponse", "ResultUnknown")


def etcd_output(given: Any) -> Output | None:
    """Return a response of etcd as it is, for its model. Return None for any other output."""
    if not isinstance(given, dict) or (given.keys().isdisjoint(_MARKS) and not {"Txn", "Revision"} <= given.keys()):
        return None
    # Go writes most errors as {}.
    has_failed = given.get("Error") or given.get("error") or given.get("Err") is not None
    return Output(INFO if has_failed else OK, given, None, {})


def read_watches(paths: Sequence[Path], reading: ReadContext) -> None:
    """Add the events in etcd's watch files to `reading`. Raises HistoryError."""
    reading.note(f"the watches of {count(len(paths), 'client')} are not checked for order or completeness")
    reading.left_out[WATCH_FILES] += len(paths)
    for path in paths:
        with closing(open_lines(path, None, reading)) as lines:
            for number, watch in read_values(lines):
                try:
                    reading.watch_events += _events(watch, path.parent.name)
                except AttributeError, KeyError, TypeError:
                    raise lines.error(
                        "a watch is expected, whose Events have a Type, a Key and a Revision", number
                    ) from None
                reading.spend()


def _events(watch: dict[str, Any], client: str) -> Iterator[WatchEvent]:
    """Yield the events in one line of a watch file.

    Until June 2023, a line was one response, and an event had its change in `Op`.
    """
    for response in watch.get("Responses") or [watch]:
        for event in response.get("Events") or ():
            change = event.get("Op", event)
            is_deletion = {"put": False, "delete": True}[change["Type"].removesuffix("-operation")]
            if type(event["Revision"]) is not int or not isinstance(change["Key"], str):
                raise TypeError
            yield WatchEvent(client, event["Revision"], change["Key"], is_deletion, change.get("Value"))
