"""Finds the loss of committed records that can have caused a finding about a consumer group.

Example: __consumer_offsets-1 loses the last generation of the group "billing" at 5 s. A consumer may then keep a
partition that the next coordinator gives to another. That says nothing about the group "audit", even in the same
partition, nor about a partition that a consumer of "billing" got at 12 s.

The history has each record of __consumer_offsets as text: a key that begins with the URL-quoted group, then `=` and the
value. Only the key of an offset commit has a `/`. A *loss* is a set of committed records (`entries`) that a new leader
lacked at its `start`. Its `consequence()` is the cause to give for the finding, which is tolerated only if the loss is.
"""

import re
from collections.abc import Callable
from urllib.parse import unquote

from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header

#: A character within a name, in a record such as `billing=g3[m1:orders-0+orders-1]`.
_IN_NAME = r"[^=/#\[\]():,+ ]"


def loss_of_member(header: Header, state: SharedState, group: str, since: Event, member: str) -> Cause:
    """Return a loss of a record about the member's membership or assignment, which it learned of at `since`."""
    return _loss(header, state, group, since, lambda record: not _is_commit(record) and names(record, group, member))


def loss_of_generation(header: Header, state: SharedState, group: str, since: Event) -> Cause:
    """Return a loss of a record of a classic group's generation, which a client learned of at `since`."""
    return _loss(header, state, group, since, lambda record: unquote(record.partition("=")[0]) == group)


def loss_of_commit(header: Header, state: SharedState, group: str, since: Event, partition: str) -> Cause:
    """Return a loss of a committed offset of the partition, which a client relied on at `since`."""
    return _loss(header, state, group, since, lambda record: _is_commit(record) and names(record, group, partition))


def _is_commit(record: str) -> bool:
    return "/" in record.partition("=")[0]


def _loss(header: Header, state: SharedState, group: str, since: Event, is_hit: Callable[[str], bool]) -> Cause:
    """Return a loss in the group's partition of __consumer_offsets that took a record which `is_hit` accepts.

    The loss may be a little earlier than `since`, because the response of a former coordinator can arrive until the
    client's request times out.
    """
    home = state.ledger.named.get(state.metadata.home(OFFSETS_TOPIC, group))
    since_us = since.time_us - header.recovery_us.get("clients", 0)
    if home is not None:
        for loss in home.losses():
            if loss.start.event.time_us >= since_us and any(is_hit(entry.record) for entry in loss.entries):
                return loss.consequence()
    return NO_CAUSE


def names(record: str, group: str, about: str) -> bool:
    """Whether a record of the group has that whole name: orders-1 is not in orders-10."""
    owner, rest = re.split("[=/#]", f"{record}=", maxsplit=1)
    whole = f"(?<!{_IN_NAME}){re.escape(about)}(?!{_IN_NAME})"
    return unquote(owner) == group and re.search(whole, unquote(rest)) is not None


def loss_at(state: SharedState, key: str, offset: int) -> Cause:
    """Return a loss in a partition that took this offset, so that clients may have seen two records there."""
    partition = state.ledger.named.get(key)
    losses = partition.losses() if partition is not None else ()
    return next(
        (loss.consequence() for loss in losses if any(entry.offset == offset for entry in loss.entries)), NO_CAUSE
    )
