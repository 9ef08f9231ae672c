"""Sends the requests of HTTP feeds. Each is sent once, and one that succeeds is an input of the application.

A request with a status of 2xx is *accepted*, and must have its output. Any other is *unsure*: it may have taken effect,
so it may have one output or none. The run cannot be VALID if no request succeeds, or if an instance still fails all of
them at the end. After a fault, the rule SameOutcome decides what that means.
"""

import threading
from collections import Counter
from collections.abc import Callable, Collection
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from http.client import HTTPException
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.harness.runtime.clock import Clock
from fencepost.harness.tools.applications.cluster.fed_input import FedRequest, fed_request
from fencepost.harness.tools.applications.dependencies.own_server import is_listening
from fencepost.harness.tools.applications.deployment.addresses import Address
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.feeds import Endpoint, Feed
from fencepost.harness.tools.applications.deployment.http_requests import (
    NoResponseError,
    advice_for,
    response_to,
    whole_body,
)
from fencepost.harness.tools.applications.deployment.run_records import FeedRecord, SentRequest, SetupRecord
from fencepost.harness.wire.payloads.ids import id_in
from fencepost.harness.wire.payloads.json_text import from_json
from fencepost.harness.wire.payloads.schemas import PayloadError
from fencepost.histories.text.plurals import count

#: So many requests are under way at once.
MOST_OPEN = 32
#: So much of a response is searched for ids that the service has made.
_KEPT_BYTES = 16 << 10
#: An address is failing if so many of its last requests have failed, over at least this time.
_FAILURES, _FAILING_S = 3, 2


class _Outcome(NamedTuple):
    """The result of one HTTP request to the application.

    sent_s: on the run's clock.
    failure: None if it has succeeded.
    is_rejected: its status is 4xx, so the service works and has decided against it.
    """

    sent_s: float
    failure: str | None
    is_rejected: bool


class RequestSender:
    """Sends the test input to the application as HTTP requests, in other threads. Close it.

    running: returns the instances that have a process which is not paused.
    now_us: returns the time of the cluster.
    """

    def __init__(
        self,
        deployment: Deployment,
        setup: SetupRecord,
        clock: Clock,
        running: Callable[[], Collection[int]],
        now_us: Callable[[], int],
    ) -> None:
        self._now_us = now_us
        self._sent: list[SentRequest] = []
        self._deployment = deployment
        self._ports = setup.ports
        self._clock = clock
        self._running = running
        self._endpoints = {feed.topic: feed.endpoint for feed in setup.feeds if feed.endpoint is not None}
        self._pool = ThreadPoolExecutor(MOST_OPEN, "fencepost feed")
        self._lock = threading.Lock()
        self._open: list[Future[None]] = []
        self._outcomes: dict[tuple[str, Address], list[_Outcome]] = {}
        self._listening: set[Address] = set()
        #: By feed, what to do about its last failure.
        self._advice: dict[str, str] = {}
        #: By feed, why the response to a success had no id.
        self._without_id: dict[str, str] = {}

    def closed_address(self) -> Address | None:
        """Return an address of a running instance that has not accepted a connection yet, if there is one."""
        for address in [address for endpoint in self._endpoints.values() for address in self._addresses(endpoint)]:
            if address not in self._listening and not is_listening(address):
                return address
            self._listening.add(address)
        return None

    def forget_listeners(self) -> None:
        """Let `closed_address` try each address again, because its process may have ended."""
        self._listening.clear()

    @property
    def is_idle(self) -> bool:
        """Whether all HTTP requests to the application have ended."""
        return all(future.done() for future in self._open)

    @property
    def is_failing(self) -> bool:
        """Whether a running instance has failed all its requests for a while."""
        return any(last and not last[-1].is_rejected for last in map(self._last_failures, self._endpoints))

    def send(self, feed: Feed, record_id: int, time_ms: int) -> None:
        """Begin an HTTP request to the next instance in turn. Raises PayloadError."""
        request, due_s = fed_request(feed, record_id, time_ms), self._now_s()
        self._open = [future for future in self._open if not future.done() or future.exception()]
        self._open.append(self._pool.submit(self._perform, feed, request, record_id, due_s))

    def close(self) -> None:
        """Wait for the requests that are under way."""
        self._pool.shutdown(cancel_futures=True)
        for future in self._open:
            if not future.cancelled():
                future.result()

    def record(self, has_met_fault: bool) -> FeedRecord:
        """Return the finished HTTP requests, and what their failures mean for the verdict."""
        with self._lock:
            record = FeedRecord(requests=tuple(self._sent))
        for name in self._endpoints:
            record = self._with_conclusion(record, name, has_met_fault)
        return record

    def _now_s(self) -> float:
        return self._clock.monotonic_ns() / 1e9

    def _addresses(self, endpoint: Endpoint) -> list[Address]:
        """Return the addresses of an HTTP endpoint's instances.

        Like a load balancer, this leaves out the instances that are down, unless all are.
        """
        if endpoint.address.port:
            return [endpoint.address]
        numbers, running = self._deployment.numbers_of(endpoint.service or ""), self._running()
        chosen = [number for number in numbers if number in running] or numbers
        return [replace(endpoint.address, port=self._ports[number]) for number in chosen]

    def _perform(self, feed: Feed, fed: FedRequest, turn: int, due_s: float) -> None:
        endpoint, sent_s = self._endpoints[feed.topic], self._now_s()
        timeout_s, addresses = endpoint.timeout_us / 1_000_000, self._addresses(endpoint)
        if feed.repeats and sent_s > due_s + timeout_s:  # the service is too slow for the rate
            return
        address, own_id, failure = addresses[turn % len(addresses)], fed.id, None
        sent_us, is_rejected = self._now_us(), False
        body = b""
        try:
            with response_to(address, fed.request, timeout_s, self._clock) as response:
                if not 200 <= response.status < 300:
                    failure, is_rejected = f"status {response.status}", 400 <= response.status < 500
                    self._advice[feed.topic] = advice_for(response, self._deployment.keeps_records)
                elif isinstance(endpoint.id, str):
                    body = whole_body(response)
                    own_id = id_in(from_json(body), endpoint.id).decode(errors="replace")
                else:
                    with suppress(OSError, HTTPException):  # the status has accepted it, whatever follows
                        body = response.read(_KEPT_BYTES)
        except NoResponseError as error:
            failure = str(error)
        except PayloadError as error:
            self._without_id[feed.topic] = str(error)
        answered_us = self._now_us()
        with self._lock:
            self._outcomes.setdefault((feed.topic, address), []).append(_Outcome(sent_s, failure, is_rejected))
            is_accepted = failure is None and own_id is not None
            self._sent.append(
                SentRequest(own_id, is_accepted, sent_us, answered_us, turn, fed.request, body[:_KEPT_BYTES])
            )

    def _last_failures(self, name: str) -> list[_Outcome]:
        """Return the HTTP requests that a failing instance has got since its last success; empty if none is failing."""
        for address in self._addresses(self._endpoints[name]):
            with self._lock:
                outcomes = list(self._outcomes.get((name, address), ()))
            success_s = max((outcome.sent_s for outcome in outcomes if outcome.failure is None), default=0)
            failed = sorted(outcome for outcome in outcomes if outcome.sent_s > success_s)
            if len(failed) >= _FAILURES and failed[-1].sent_s - failed[0].sent_s >= _FAILING_S:
                return failed
        return []

    def _with_conclusion(self, record: FeedRecord, name: str, has_met_fault: bool) -> FeedRecord:
        feed = f"feed.{name}"
        with self._lock:
            outcomes = [
                outcome for (feed_name, _), listed in self._outcomes.items() if feed_name == name for outcome in listed
            ]
        failures = Counter(outcome.failure for outcome in outcomes if outcome.failure is not None)
        reasons = ", ".join(why for why, _ in failures.most_common(3)) or "none was sent"
        if failures:
            record = replace(record, failing_service=self._endpoints[name].service)
        if name in self._without_id:
            failure = f"{feed}: a response had no id: {self._without_id[name]}; check id"
            return replace(record, failures=(*record.failures, failure))
        if failures.total() == len(outcomes):
            never = f"{feed}: no request succeeded ({reasons}); {self._advice.get(name, 'check url')}"
            if has_met_fault:
                return replace(record, gaps=(*record.gaps, Gap(GapKind.NOT_CHECKED, never)))
            return replace(record, failures=(*record.failures, never))
        if (last := self._last_failures(name)) and not (has_met_fault or last[-1].is_rejected):
            what = f"the last {count(len(last), 'request')} to an instance failed ({last[-1].failure})"
            gap = Gap(GapKind.UNFINISHED, f"{feed}: {what}, so it was not seen to recover")
            return replace(record, gaps=(*record.gaps, gap))
        if failures:
            what = f"{failures.total():,} of {count(len(outcomes), 'request')} failed ({reasons})"
            note = Note.of(NoteKind.FAILED_REQUESTS, name, f"{feed}: {what}, and need no output")
            return replace(record, notes=(*record.notes, note))
        return record
