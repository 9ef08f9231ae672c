"""What the feeder and the script report about a run. Each keeps its own state until then."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap
from fencepost.harness.application.deployment.http_requests import HttpRequest
from fencepost.harness.wire.broker.census import Tallies
from fencepost.harness.wire.codec.batches import ClientRecord


class SentRequest(NamedTuple):
    """An HTTP request of a feed.

    id: None if only the response would have had it.
    is_accepted: it has succeeded, and has an id. Any other may have taken effect or not.
    number: its `${id}`.
    response: the start of its body.
    """

    id: str | None
    is_accepted: bool
    sent_us: int
    answered_us: int
    number: int
    request: HttpRequest
    response: bytes


@dataclass(frozen=True, slots=True)
class FeedRecord:
    """The input that the feeds have given.

    written_us: its amount, as a time at their own rate.
    records: each with its `${id}` and its topic.
    requests: in the order of their answers.
    failing_service: the one whose requests have failed. Its output is shown.
    failures, gaps, notes: as those of a `Course`.
    """

    written_us: int = 0
    records: tuple[tuple[int, str, ClientRecord], ...] = field(default=(), repr=False)
    requests: tuple[SentRequest, ...] = field(default=(), repr=False)
    failing_service: str | None = None
    failures: tuple[str, ...] = ()
    gaps: tuple[Gap, ...] = ()
    notes: tuple[str, ...] = ()

    @property
    def accepted_ids(self) -> list[str]:
        return [request.id for request in self.requests if request.is_accepted and request.id is not None]

    @property
    def unsure_ids(self) -> list[str | None]:
        return [request.id for request in self.requests if not request.is_accepted]


@dataclass(frozen=True, slots=True)
class UnusualRecord:
    """The unusual input that was written.

    droppable: the records that need no output.
    added_keys: the key of each record that a run without it does not have.
    """

    topic: str
    droppable: tuple[ClientRecord, ...] = ()
    added_keys: tuple[bytes | None, ...] = ()


@dataclass(frozen=True, slots=True)
class ScriptRecord:
    """What a script has done.

    disturbed_us, early_requests: when it first disturbed the application, and the requests until then.
    has_spare: it starts a further instance.
    halted_by: the instance that has exited with an error where that is a right outcome.
    dead_letter: the service that must set the unusual input aside, and the topic for that; or nothing.
    keepers: all places that keep that input without the fault.
    """

    disturbed_us: int | None = None
    early_requests: Tallies = field(default_factory=dict)
    has_spare: bool = False
    unusual: UnusualRecord | None = None
    halted_by: int | None = None
    dead_letter: Sequence[str] = ()
    keepers: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class FoundIds:
    """The hashed ids that tokens have given to the records of declared pipelines, and to their unusual input."""

    by_batch: Mapping[str, Sequence[str | None]] = field(default_factory=dict)
    droppable: Sequence[str | None] = ()
