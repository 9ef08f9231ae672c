"""`--feed`: writes an application's input at a steady rate while it runs."""

import threading
from collections.abc import Sequence
from typing import Self

from fencepost.harness.application.cluster.topic_access import Writer, new_record
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.processes.cluster_server import ClusterServer
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.histories.errors import InputError

#: The ids of each feed begin at a multiple of this, so that they differ from those of a setup and of other feeds.
ID_STEP = 100_000_000
#: A faster feed writes batches.
_LEAST_TICK_S, _MOST_TICK_S = 0.1, 0.5
#: Without a duration, a feed writes for at least this time, and for this time after the recovery.
FEED_US, _AFTER_RECOVERY_US = 20_000_000, 5_000_000


def fed_record(feed: Feed, record_id: int, time_ms: int) -> ClientRecord:
    """Return the record of a feed with this id."""
    headers = [(name, template.filled(record_id, time_ms)) for name, template in feed.headers]
    return new_record(feed.key.filled(record_id, time_ms), feed.value.filled(record_id, time_ms), headers)


class Feeder:
    """A context manager that writes in a thread. Records that a fault delays are written late, exactly once.

    duration_us: how long it writes. With None it goes on until after the recovery, of which `steer` tells it.
    is_amount_fixed: without a duration, it holds its last records back until then, instead of writing more.
    written_us: how much of its duration it has written.
    failure: why it has given up, or None.
    """

    def __init__(
        self, server: ClusterServer, feeds: Sequence[Feed], duration_us: int | None, is_amount_fixed: bool = False
    ) -> None:
        self._server, self._feeds, self._end_us = server, feeds, duration_us
        self._is_steered, self._is_amount_fixed = duration_us is None, is_amount_fixed
        self._began_s = server.monotonic_s()
        self._is_over = threading.Event()
        self._writer = Writer(server, self._is_over)
        self.written_us = 0
        self.failure: str | None = None

    def __enter__(self) -> Self:
        self._thread = self._server.in_background(self._run)
        return self

    def __exit__(self, *_: object) -> None:
        self._is_over.set()
        self._thread.join()

    @property
    def is_done(self) -> bool:
        """Whether all records are written, or it has given up."""
        return not self._thread.is_alive()

    def steer(self, has_recovered: bool) -> None:
        """Say whether the faults so far have ended, and the application works again."""
        if not self._is_steered:
            return
        if not has_recovered:
            self._end_us = None
        elif self._end_us is None:
            self._end_us = FEED_US if self._is_amount_fixed else max(FEED_US, self._elapsed_us() + _AFTER_RECOVERY_US)

    def _elapsed_us(self) -> int:
        return round((self._server.monotonic_s() - self._began_s) * 1_000_000)

    def _run(self) -> None:
        fed_us = held_us = 0
        tick_s = min(_MOST_TICK_S, max(_LEAST_TICK_S, 1 / max((feed.per_second for feed in self._feeds), default=1)))
        while self._feeds and fed_us != self._end_us and not self._is_over.is_set():
            self._server.sleep(tick_s)
            before_us, due_us, end_us = fed_us, self._elapsed_us() - held_us, self._end_us
            if end_us is None and self._is_amount_fixed:
                end_us = max(fed_us, FEED_US - _AFTER_RECOVERY_US)
            fed_us = due_us if end_us is None else min(due_us, end_us)
            held_us += due_us - fed_us
            for place, feed in enumerate(self._feeds, 1):
                numbers, time_ms = range(feed.due(before_us), feed.due(fed_us)), self._server.time_ms()
                records = [fed_record(feed, place * ID_STEP + number, time_ms) for number in numbers]
                try:
                    self._writer.write(feed.topic, records, None)
                except InputError as error:
                    self.failure = None if self._is_over.is_set() else f"--feed: {error}"
                    return
            self.written_us = fed_us
