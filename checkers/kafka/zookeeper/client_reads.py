"""What ZooKeeper promises to who reads: a single system image, which may be old but never goes back.

*SessionOrder.* A session that has seen the ensemble at one zxid sees no older state afterwards, of whichever znode and
from whichever server; its own updates count as seen. Example: a client reads version 5 of `/a`, its server dies, and
the next one gives it version 4. So does one that reads `/b` without a change that came before version 5 of `/a`.

*OneValue.* Whoever sees a znode at one version sees the same value, made at the same zxid. Example: after an election
two servers have different transactions in the same place.

*OnlyWrittenValues.* Each version but the first has the value of an update that was not refused, and no update makes two
versions. Example: a compare-and-set is refused with BadVersion, and a read returns its value.
"""

from bisect import bisect_right
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import (
    ENSEMBLE,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, Target
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAIL, INVOKE, OK, Event

SESSION_ORDER = Rule(
    "SessionOrder", "After a session has seen a zxid, it reads no older state of any znode.",
    "guide", modes=(ENSEMBLE,))
ONE_VALUE = Rule(
    "OneValue", "All clients see the same value and zxid for one version of a znode.",
    "guide", modes=(ENSEMBLE,))
WRITTEN = Rule(
    "OnlyWrittenValues", "Each version of a znode comes from a different update that was not refused.",
    "guide", modes=(ENSEMBLE,))



class ClientReads(BaseChecker):
    """Checks the rules above; holds what each session was told, and every version that anybody saw."""

    name = "session-order"
    rules = (SESSION_ORDER, ONE_VALUE, WRITTEN)
    targets = (Target.REAL_ZOOKEEPER,)
    consumes = frozenset({"read", "sync-read", "write", "cas"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._told: list[Event] = []
        #: znode -> version -> who told of it first
        self._versions: dict[str, dict[int, Event]] = {}
        #: (znode, value) -> how many updates may have written it; process -> that of its open update
        self._updates: dict[tuple[str | None, Any], int] = {}
        self._open: dict[int | None, tuple[str | None, Any]] = {}

    def feed(self, event: Event) -> None:
        if event.f in ("write", "cas") and event.type == INVOKE:
            update = self._open[event.process] = event.key, event.value
            self._updates[update] = self._updates.get(update, 0) + 1
        elif event.f in ("write", "cas") and event.type == FAIL and event.process in self._open:
            self._updates[self._open.pop(event.process)] -= 1
        if event.type != OK or event.key is None or event.epochs is None:
            return
        self._told.append(event)
        version = event.epochs["version"]
        first = self._versions.setdefault(event.key, {}).setdefault(version, event)
        if (first.value, _zxid(first)) != (event.value, _zxid(event)):
            self.report(
                ONE_VALUE, f"version {version} of {event.key} is {event.value} of zxid {_zxid(event):#x} to process "
                f"{event.process}, but was {first.value} of zxid {_zxid(first):#x} to process {first.process}", event,
                (first.index,), key=event.key)

    def finish(self) -> Result:
        """Now that all versions are known, look at what each session saw one after the other."""
        known = {key: sorted(versions) for key, versions in self._versions.items()}
        highest: dict[int, Event] = {}
        for event in self._told:
            session = (event.epochs or {}).get("session")
            if session is None:
                continue
            seen = highest.get(session)
            if seen is not None:
                self._compare(event, seen, known[str(event.key)])
            if seen is None or _zxid(event) > _zxid(seen):
                highest[session] = event
        for key, versions in known.items():
            for version in versions:
                if version:
                    self._claim_update(self._versions[key][version], version)
        return super().finish()

    def _claim_update(self, event: Event, version: int) -> None:
        """Each version uses up one update that wrote its value."""
        update = event.key, event.value
        if self._updates.get(update):
            self._updates[update] -= 1
            return
        why = "each update that wrote it was refused or made another version" if update in self._updates else (
            "no client wrote it")
        self.report(WRITTEN, f"process {event.process} saw the value {event.value} in version {version} of "
                     f"{event.key}, but {why}", event, key=event.key)

    def _compare(self, event: Event, seen: Event, versions: list[int]) -> None:
        """The version after the one that was told now must not be older than what the session had seen."""
        version = (event.epochs or {})["version"]
        place = bisect_right(versions, version)
        if place == len(versions):
            return
        later = self._versions[str(event.key)][versions[place]]
        if _zxid(later) <= _zxid(seen):
            self.report(
                SESSION_ORDER, f"process {event.process} was told version {version} of {event.key}. Its session had "
                f"seen the ensemble at zxid {_zxid(seen):#x} before ({seen.f} of {seen.key} at "
                f"{seconds(seen.time_us)}), and version {versions[place]} was there since zxid {_zxid(later):#x}: "
                f"process {later.process} was told so at {seconds(later.time_us)}", event, (seen.index, later.index),
                key=event.key)


def _zxid(event: Event) -> int:
    return (event.epochs or {})["zxid"]
