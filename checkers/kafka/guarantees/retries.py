"""Distinguishes the records that an application meant to write from its attempts to write them again.

A record counts as sent again if its instance has sent an equal one whose fate it cannot know, or, if the caller asks
for that, one before a restart. Example: "pay 7" is sent, the connection breaks, and "pay 7" is sent. That is one
record. If the first had been acknowledged, they would be two.

An application that repeats a content on purpose, such as a ping, makes that ambiguous. Only then do timestamps count:
most clients keep them when they retry.

The checks of duplicates and of order use this. A `Send` is one attempt to produce a batch, over the connection
`channel`. Its `owner` is the application's instance, and its `life` counts the earlier stops of that instance.
`indeterminate_from` is the index of the event from which the producer has reason to retry; None after a success.
"""

from collections import Counter, deque
from collections.abc import Collection, Hashable, Iterable, Iterator
from dataclasses import dataclass, field

from fencepost.checkers.kafka.guarantees.traffic import Send


@dataclass(slots=True, eq=False)
class Intent:
    """The sends of one record, divided into intended writes and retries.

    meant: how often the application wanted it written.
    repeats: (the earlier send, the one that sent it again).
    """

    first: Send
    meant: int = 0
    repeats: list[tuple[Send, Send]] = field(default_factory=list)
    #: The earlier copies that may be sent again, and those that only a restart can explain, by their owners.
    _doubtful: dict[int | None, deque[Send]] = field(default_factory=dict)
    _done: dict[int | None, deque[Send]] = field(default_factory=dict)

    def add(self, send: Send, counts_restarts: bool) -> None:
        """Count the next send as a retry of the oldest send that it can repeat, or else as a new write."""
        doubtful = self._doubtful.setdefault(send.owner, deque())
        done = self._done.setdefault(send.owner, deque())
        if doubtful and _may_repeat(doubtful[0], send, counts_restarts):
            self.repeats.append((doubtful.popleft(), send))
        elif done and counts_restarts and done[0].life < send.life:
            self.repeats.append((done.popleft(), send))
        else:
            self.meant += 1
            while doubtful and doubtful[0].life < send.life:
                doubtful.popleft()
        (done if send.indeterminate_from is None else doubtful).append(send)


def _may_repeat(earlier: Send, later: Send, counts_restarts: bool) -> bool:
    assert earlier.indeterminate_from is not None
    if earlier.life != later.life:
        return counts_restarts
    # The close of a connection can be recorded after the retry on the next one.
    return earlier.indeterminate_from < later.sent.index or (
        earlier.sent.key == later.sent.key and earlier.channel != later.channel and not earlier.is_acknowledged
    )


def by_content(sends: Iterable[Send], wanted: Collection[str], counts_restarts: bool) -> dict[str, Intent]:
    """Return the intent behind each wanted content. The sends must be in their order."""
    return _intents(((record, send) for send in sends for record in send.records if record in wanted), counts_restarts)


def by_timestamp(sends: Iterable[Send], wanted: Collection[str]) -> dict[tuple[str, Hashable], Intent]:
    """Like `by_content`, for each pair of a content and a timestamp."""
    return _intents(
        (
            ((record, stamp), send)
            for send in sends
            for record, stamp in zip(send.records, send.stamps, strict=False)
            if record in wanted
        ),
        counts_restarts=True,
    )


def _intents[K: Hashable](copies: Iterator[tuple[K, Send]], counts_restarts: bool) -> dict[K, Intent]:
    intents: dict[K, Intent] = {}
    for identity, send in copies:
        if identity not in intents:
            intents[identity] = Intent(send)
        intents[identity].add(send, counts_restarts)
    return intents


def repeated(records: Iterable[str]) -> dict[str, int]:
    """Return how often each record occurs that does so more than once."""
    listed = list(records)
    if len(set(listed)) == len(listed):
        return {}
    return {record: number for record, number in Counter(listed).items() if number > 1}
