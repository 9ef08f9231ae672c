"""`--feed`: writes an application's input at a steady rate while it runs."""

import threading
from collections.abc import Sequence
from typing import Self

from fencepost.harness.application.deployment.topic_access import Writer, new_record
from fencepost.harness.application.processes.cluster_server import ClusterServer
from fencepost.harness.application.running.plan import Feed
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.histories.errors import InputError

#: The ids of each feed begin at a multiple of this, so that they differ from those of a setup and of other feeds.
_ID_STEP = 100_000_000
#: A faster feed writes batches.
_LEAST_TICK_S, _MOST_TICK_S = 0.1, 0.5


def fed_record(feed: int, number: int) -> ClientRecord:
    """Return a record of the feed with this index. Its id is its key, the header `id` and the JSON field `id`."""
    own = str((feed + 1) * _ID_STEP + number)
    return new_record(own, f'{{"id": {own}}}', {"id": own})


class Feeder:
    """A context manager that writes in a thread. Records that a fault delays are written late, exactly once.

    failure: why it has given up, or None.
    """

    def __init__(self, server: ClusterServer, feeds: Sequence[Feed], duration_us: int) -> None:
        self._server, self._feeds, self._duration_us = server, feeds, duration_us
        self._is_over = threading.Event()
        self._writer = Writer(server, self._is_over)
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

    def _run(self) -> None:
        began_s, elapsed_us, written = self._server.monotonic_s(), 0, [0] * len(self._feeds)
        tick_s = min(_MOST_TICK_S, max(_LEAST_TICK_S, 1 / max((feed.per_second for feed in self._feeds), default=1)))
        while self._feeds and elapsed_us < self._duration_us and not self._is_over.is_set():
            self._server.sleep(tick_s)
            elapsed_us = min(self._duration_us, round((self._server.monotonic_s() - began_s) * 1_000_000))
            for index, feed in enumerate(self._feeds):
                numbers, written[index] = range(written[index], feed.due(elapsed_us)), feed.due(elapsed_us)
                try:
                    self._writer.write(feed.topic, [fed_record(index, number) for number in numbers], None)
                except InputError as error:
                    self.failure = None if self._is_over.is_set() else f"--feed: {error}"
                    return
