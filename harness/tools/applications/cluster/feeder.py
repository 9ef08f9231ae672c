"""`--feed`: writes an application's input at a steady rate while it runs.

A thread wakes up at each tick, and writes the records that have become due, or sends them as HTTP requests. The input
must outlast the faults, or the run cannot show that the application recovered. So unless the user gave a duration, the
feed goes on until its owner reports the recovery.

Where runs are compared with each other, each must get the same input. The feed then pauses before its last records, and
writes them after the recovery.
"""

import math
import threading
from collections.abc import Sequence
from dataclasses import replace
from typing import Self

from fencepost.harness.tools.applications.cluster.fed_input import ID_STEP, fed_record
from fencepost.harness.tools.applications.cluster.request_sender import RequestSender
from fencepost.harness.tools.applications.cluster.topic_access import Writer
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.run_records import FeedRecord
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.payloads.schemas import PayloadError
from fencepost.harness.wire.server import WireServer
from fencepost.histories.errors import InputError

#: A faster feed writes batches.
_LEAST_TICK_S, _MOST_TICK_S = 0.1, 0.5
#: Without a duration, a feed writes for at least this time, and for this time after the recovery.
FEED_US, _AFTER_RECOVERY_US = 20_000_000, 5_000_000


def least_us(feeds: Sequence[Feed]) -> int:
    """Return how long feeds write without a duration and without faults. One that does not repeat writes all."""
    lengths_us = (FEED_US if feed.repeats else math.ceil(len(feed.samples) / feed.per_second * 1e6) for feed in feeds)
    return max(lengths_us, default=FEED_US)


class Feeder:
    """Writes the feeds in a thread, as a context manager. Records that a fault delays are written late, once.

    duration_us: how long it writes. With None it goes on until after the application has recovered from the faults,
        which the owner reports by calling `steer`.
    is_amount_fixed: without a duration, it holds its last records back until then, instead of writing more.
    sender: needed if a feed has an endpoint. It is closed at the end.
    failure: why it has given up, or None.
    """

    def __init__(
        self,
        server: ClusterServer,
        feeds: Sequence[Feed],
        duration_us: int | None,
        is_amount_fixed: bool = False,
        sender: RequestSender | None = None,
    ) -> None:
        self._server, self._feeds = server, feeds
        #: The position at which the input ends; None while that depends on a recovery that is still to come.
        self._end_us = duration_us
        self._is_steered = duration_us is None
        # A feed that does not repeat has only as many records as the user's samples.
        self._is_amount_fixed = is_amount_fixed or not any(feed.repeats for feed in feeds)
        self._least_us = least_us(feeds)
        self._began_s = server.monotonic_s()
        self._is_over = threading.Event()
        #: Ends a pause. In virtual time a tick costs next to nothing, so there is none.
        self._may_go_on = server.clock.new_event() if isinstance(server, WireServer) else None
        self._writer = Writer(server, self._is_over)
        self._written_us = 0
        self._records: list[tuple[int, str, ClientRecord]] = []
        self._sender = sender
        self.failure: str | None = None

    def __enter__(self) -> Self:
        self._thread = self._server.in_background(self._run)
        return self

    def __exit__(self, *_: object) -> None:
        self._is_over.set()
        self._wake()
        self._thread.join()
        if self._sender is not None:
            self._sender.close()

    def record(self, has_met_fault: bool) -> FeedRecord:
        """Return what the feeds have written and sent so far."""
        sent = FeedRecord() if self._sender is None else self._sender.record(has_met_fault)
        failures = sent.failures if self.failure is None else (*sent.failures, self.failure)
        return replace(sent, written_us=self._written_us, records=tuple(self._records), failures=failures)

    @property
    def is_done(self) -> bool:
        """Whether all records are written, or the feeder has given up."""
        return not self._thread.is_alive()

    def steer(self, has_recovered: bool) -> None:
        """Say whether the faults so far have ended, and the application works again."""
        if not self._is_steered:
            return
        if not has_recovered:
            self._end_us = None
        elif self._end_us is None:
            wanted_us = 0 if self._is_amount_fixed else self._elapsed_us() + _AFTER_RECOVERY_US
            self._end_us = max(self._least_us, wanted_us)
            self._wake()

    def _wake(self) -> None:
        if self._may_go_on is not None:
            self._may_go_on.set()

    def _pause(self) -> None:
        """Wait until there may be more to write."""
        if self._may_go_on is not None:
            self._may_go_on.wait()
            self._may_go_on.clear()

    @property
    def _is_at_goal(self) -> bool:
        """Whether `_elapsed_us` stands still until the next `_wake`."""
        return False

    def _elapsed_us(self) -> int:
        return round((self._server.monotonic_s() - self._began_s) * 1_000_000)

    def _run(self) -> None:
        """Write until the end. `fed_us` is how much of its duration is written, `held_us` how long it has paused."""
        fed_us = held_us = 0
        tick_s = min(_MOST_TICK_S, max(_LEAST_TICK_S, 1 / max((feed.per_second for feed in self._feeds), default=1)))
        while self._feeds and fed_us != self._end_us and not self._is_over.is_set():
            self._server.sleep(tick_s)
            before_us = fed_us
            due_us = self._elapsed_us() - held_us
            end_us = self._end_us  # read once, because `steer` sets it from another thread
            if end_us is None and self._is_amount_fixed:
                # Keep the last seconds of input, but at most half of it, for after the recovery.
                end_us = max(fed_us, self._least_us - _AFTER_RECOVERY_US, self._least_us // 2)
            fed_us = due_us if end_us is None else min(due_us, end_us)
            held_us += due_us - fed_us
            if fed_us == before_us:
                if self._is_at_goal:
                    self._pause()
                elif fed_us == end_us != self._end_us:
                    self._pause()
                    held_us = self._elapsed_us() - fed_us
                continue
            # Each feed has its own range of record ids. `feed.due` counts its records up to a position.
            for position, feed in enumerate(self._feeds, 1):
                try:
                    self._write(
                        feed, range(position * ID_STEP + feed.due(before_us), position * ID_STEP + feed.due(fed_us))
                    )
                except (InputError, PayloadError) as error:
                    where = f"a record for {feed.topic}: " if isinstance(error, PayloadError) else ""
                    self.failure = None if self._is_over.is_set() else f"--feed: {where}{error}"
                    return
            self._written_us = fed_us
        while self._sender is not None and not (self._sender.is_idle or self._is_over.is_set()):
            self._server.sleep(tick_s)

    def _write(self, feed: Feed, ids: range) -> None:
        time_ms = self._server.time_ms()
        numbers = list(map(feed.in_order, ids))
        if feed.endpoint is None:
            records = [(number, feed.topic, fed_record(feed, number, time_ms)) for number in numbers]
            self._records += records
            self._writer.write(feed.topic, [record for _, _, record in records], None)
            return
        assert self._sender is not None
        for number in numbers:
            self._sender.send(feed, number, time_ms)
