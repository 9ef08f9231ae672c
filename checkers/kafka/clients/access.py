"""DenialEnforced: nobody is served what an ACL denies, once every broker knows of the ACL.

`metadata.authorisation` judges the decisions that brokers made. Here is what came of them: a decision that is never
made, or that nobody looks at, shows only in what clients were given. A denial binds from the moment at which every
broker has applied it, which a restarted one does before it serves anybody, until somebody asks to delete it. A request
that a client began in that time is refused, whichever broker it asked.

Example: the denial of WRITE on clicks for User:client2 is at offset 40, and all brokers have applied offset 45; then
client 2 produces to clicks and is answered ok.

Writing needs WRITE, and what a poll returned READ, on the topic; committing needs READ on the group and on each topic;
reading offsets or settings back needs DESCRIBE, which only a denial of DESCRIBE or of ALL takes away. A produce with
acks=0 is answered by nobody. Brokers of ZooKeeper mode do not tell what they have applied: there is nothing to judge.
"""

from collections.abc import Iterator
from typing import Any

from fencepost.checkers.core.rule import (
    WITH_QUORUM,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import INFO, INVOKE, OK, Event

RULE = Rule(
    "DenialEnforced", "Once every broker has applied a DENY ACL, no request that it forbids succeeds.",
    "KIP-801", modes=WITH_QUORUM)


#: principal, operation, resource type, resource name
Denial = tuple[str, str, str, str]


class DenialEnforced(BaseChecker):
    """Checks the rule; `header["principals"]` are the clients', in their order."""

    name = "access"
    rules = (RULE,)
    needs = frozenset({"metadata-applied"})
    consumes = frozenset({
        "metadata-applied", "create-acl", "delete-acl", "produce", "poll", "commit-offsets", "fetch-offsets",
        "describe-config",
    })

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._principals: tuple[str, ...] = tuple(header["principals"])
        self._applied = dict.fromkeys(header.get("brokers") or (), 0)
        #: Records below it are known: each counts once, whoever applies it first.
        self._known_end = 0
        #: denial -> the offset of its record and the event that showed it
        self._denials: dict[Denial, tuple[int, int]] = {}
        #: those of them that every broker has applied -> that event
        self._binding: dict[Denial, int] = {}
        #: process -> the denial that it asks to delete; which denials somebody may still delete unheard
        self._deleting: dict[int, Denial] = {}
        self._in_doubt: dict[Denial, None] = {}
        #: process -> the invocation of what it does, and the denials that bound it then
        self._open: dict[int, tuple[Event, dict[Denial, int]]] = {}

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        """Only if the header names the clients' principals, and the brokers have an authorizer."""
        return bool(header.get("principals")) and (header.get("properties") or {}).get("authorizer.class.name") != ""

    def feed(self, event: Event) -> None:
        if event.f == "metadata-applied":
            self._on_applied(event)
        elif event.process is None:
            return
        elif event.f == "delete-acl":
            self._on_deletion(event, event.process)
        elif event.f != "create-acl":
            self._on_request(event, event.process)

    # --- which denials bind -----------------------------------------------------------------------------------------

    def _on_applied(self, event: Event) -> None:
        for offset, kind, fields in event.value.get("records") or ():
            if offset >= self._known_end and kind == "AccessControlEntryRecord" and fields["permission"] == "DENY":
                denial = (fields["principal"], fields["operation"], fields["resource_type"], fields["resource_name"])
                if denial not in self._in_doubt and denial not in self._deleting.values():
                    self._denials[denial] = (offset, event.index)
        if event.value["role"] == "controller":
            self._known_end = max(self._known_end, event.value["end_offset"])
        elif event.node in self._applied:
            self._applied[event.node] = max(self._applied[event.node], event.value["end_offset"])
        everywhere = min(self._applied.values(), default=0)
        for denial, (offset, index) in self._denials.items():
            if denial not in self._binding and offset < everywhere:
                self._binding[denial] = index

    def _on_deletion(self, event: Event, process: int) -> None:
        """It may take effect as soon as it is asked for, and at any time if nobody knows what became of it."""
        if event.type == INVOKE:
            resource_type, _, name = (event.key or "").partition(":")
            denial = (event.value["principal"], event.value["operation"], resource_type, name)
            self._deleting[process] = denial
            self._denials.pop(denial, None)
            self._binding.pop(denial, None)
        else:
            denied = self._deleting.pop(process, None)
            if denied is not None and event.type == INFO:
                self._in_doubt[denied] = None

    # --- what clients were given --------------------------------------------------------------------------------------

    def _on_request(self, event: Event, process: int) -> None:
        if event.type == INVOKE:
            if self._binding:
                self._open[process] = (event, dict(self._binding))
            return
        begun = self._open.pop(process, None)
        if begun is None or event.type != OK:
            return
        invocation, bound = begun
        principal = self._principals[process % len(self._principals)]
        for operation, resource_type, name in _rights(invocation, event):
            for denial, index in bound.items():
                if self._binding.get(denial) == index and _denies(denial, principal, operation, resource_type, name):
                    self.report(
                        RULE,
                        f"At {seconds(event.time_us)} {principal} was served {event.f}, which needs {operation} on "
                        f"{resource_type}:{name}. An ACL denies {denial[0]} {denial[1]} there (event {index}), and "
                        f"every broker had applied it when the request began: it must be refused.", event,
                        (index, invocation.index), key=f"{resource_type}:{name}")


def _denies(denial: Denial, principal: str, operation: str, resource_type: str, name: str) -> bool:
    return (
        denial[0] in (principal, "User:*") and denial[1] in (operation, "ALL") and denial[2] == resource_type
        and denial[3] in (name, "*"))


def _rights(invocation: Event, answer: Event) -> Iterator[tuple[str, str, str]]:
    """What a request that was answered ok has needed: operation, resource type and name."""
    asked, got = invocation.value or {}, answer.value or {}
    key = invocation.key or ""
    if invocation.f == "produce" and asked.get("acks") != 0:
        yield "WRITE", "topic", _topic(key)
    elif invocation.f == "poll":
        yield from (("READ", "topic", topic) for topic in dict.fromkeys(map(_topic, got["records"])))
    elif invocation.f == "commit-offsets":
        yield "READ", "group", key
        offsets = got.get("offsets") or asked["offsets"]
        yield from (("READ", "topic", topic) for topic in dict.fromkeys(map(_topic, offsets)))
    elif invocation.f == "fetch-offsets":
        yield "DESCRIBE", "group", key
        yield from (("DESCRIBE", "topic", topic) for topic in dict.fromkeys(map(_topic, asked["partitions"])))
    elif invocation.f == "describe-config":
        yield "DESCRIBE", "topic", key


def _topic(partition: str) -> str:
    return partition.rpartition("-")[0]
