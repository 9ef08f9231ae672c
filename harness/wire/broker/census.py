"""Counts the requests of an application by instance, kind and subject, and keeps the last of each.

A subject is a topic, a group or a transactional id. The gateway, through which all requests of real clients enter the
simulation, calls the `Census`. A sweep uses its tallies to choose the requests that it disturbs.
"""

from collections.abc import Mapping
from typing import NamedTuple

from fencepost.harness.wire.broker.api import RequestFrame, ResponseFrame
from fencepost.harness.wire.broker.shared import Session
from fencepost.harness.wire.codec.writer import Values
from fencepost.model.cluster.simulated_cluster import SimulatedCluster


class Sender(NamedTuple):
    """The key by which requests are counted: an application instance, a kind of request, and its subject.

    request: the title, such as `Produce`.
    subject: one of `RequestFrame.subjects`, or nothing.
    """

    instance: int
    request: str
    subject: str = ""


class Tally(NamedTuple):
    """The requests of one `Sender`.

    first_us: when the first of them left.
    last, last_us: the latest of them, and when it left.
    response: the latest that has arrived, or None.
    """

    times: int
    first_us: int
    last: RequestFrame
    last_us: int
    response: Values | None = None


Tallies = Mapping[Sender, Tally]


def has_fetch_sessions(tallies: Tallies) -> bool:
    """Return whether one of these senders has taken up a fetch session. Some clients ask for one and ignore it."""
    return any(sender.request == "Fetch" and tally.last.message.get("session_id") for sender, tally in tallies.items())


class Census:
    """Counts the application's requests as they pass the gateway. It leaves out Fencepost's own requests."""

    def __init__(self, cluster: SimulatedCluster) -> None:
        self._cluster = cluster
        self.tallies: dict[Sender, Tally] = {}

    def on_request(self, frame: RequestFrame) -> None:
        for sender in _senders(frame):
            before = self.tallies.get(sender) or Tally(0, self._cluster.now_us, frame, 0)
            self.tallies[sender] = Tally(
                before.times + 1, before.first_us, frame, self._cluster.now_us, before.response
            )

    def on_response(self, response: ResponseFrame) -> None:
        for sender in _senders(response.request):
            if sender in self.tallies:
                self.tallies[sender] = self.tallies[sender]._replace(response=response.values)

    def abandon(self, session: Session) -> None:
        """Do nothing when a connection ends: a request counts whether or not it is answered."""


def _senders(frame: RequestFrame) -> list[Sender]:
    if frame.is_own:
        return []
    return [Sender(frame.session.instance, frame.api.title, subject) for subject in frame.subjects or [""]]
