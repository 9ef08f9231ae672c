"""Writes a feed's records with an unusual one among them, or in transactions."""

import threading

from fencepost.harness.application.cluster.topic_access import Writer
from fencepost.harness.application.deployment.course import Course
from fencepost.harness.application.deployment.unusual import Unusual, spoilt
from fencepost.harness.application.processes.cluster_server import ClusterServer
from fencepost.harness.wire.codec.batches import ClientRecord


class UnusualWriter(Writer):
    """Writes as usual until it is told what is due.

    An ordinary record follows the unusual one in its partition. So a service need not commit a record that it drops,
    and one that drops the whole batch is found out.
    due: the kind and the topic, until that is written. Transactions go on to the end, so that a marker comes last.
    """

    def __init__(self, server: ClusterServer, is_over: threading.Event, course: Course) -> None:
        super().__init__(server, is_over)
        self._course = course
        self.due: tuple[Unusual, str] | None = None

    def _write_share(self, topic: str, index: int, records: list[ClientRecord]) -> None:
        kind = self.due[0] if self.due is not None and self.due[1] == topic else None
        if kind is Unusual.TRANSACTIONAL:
            self._write_transaction(topic, index, records, commits=True)
            self._course.unusual = kind
        elif kind is not None and (changed := self._with_unusual(kind, topic, index, records)):
            self.due = None
            super()._write_share(topic, index, changed)
            self._course.unusual = kind
        else:
            super()._write_share(topic, index, records)

    def _with_unusual(self, kind: Unusual, topic: str, index: int, records: list[ClientRecord]) -> list[ClientRecord]:
        """Return what to write in place of these records; nothing if they do not lend themselves to this kind."""
        place, expected = (len(records) - 1) // 2, self._course.expected
        before, chosen, after = records[:place], records[place], records[place + 1 :]
        if not after:
            return []
        if kind is Unusual.REPEATED:
            return [*before, chosen, chosen, *after]
        if kind is Unusual.ABORTED:
            self._write_transaction(topic, index, [chosen], commits=False)
            # Where ids are compared, an output shows the mistake even if duplicates are allowed.
            return [*before, *after] if expected.pipelines and not expected.needs_baseline else records
        if (bad := spoilt(chosen, kind)) == chosen:
            return []
        self._course.droppable.append((topic, bad))
        return [*before, bad, *after]
