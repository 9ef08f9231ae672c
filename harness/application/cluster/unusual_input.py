"""Writes one unusual record among those of a feed."""

import threading

from fencepost.harness.application.cluster.topic_access import Writer
from fencepost.harness.application.deployment.course import Course
from fencepost.harness.application.deployment.unusual import Unusual
from fencepost.harness.application.processes.cluster_server import ClusterServer
from fencepost.harness.wire.codec.batches import ClientRecord

#: It is not UTF-8, JSON or Protobuf, and lacks the framing of a schema registry.
_GARBAGE = b"\xff\xff{fencepost: this value cannot be parsed"


class UnusualWriter(Writer):
    """Writes as usual until it is told what is due.

    An ordinary record follows the unusual one in its partition. So a service need not commit a record that it drops,
    and one that drops the whole batch is found out.
    due: the kind and the topic, until that is written.
    """

    def __init__(self, server: ClusterServer, is_over: threading.Event, course: Course) -> None:
        super().__init__(server, is_over)
        self._course = course
        self.due: tuple[Unusual, str] | None = None

    def _write_share(self, topic: str, index: int, records: list[ClientRecord]) -> None:
        if self.due is None or self.due[1] != topic or len(records) < 2:
            super()._write_share(topic, index, records)
            return
        (kind, _), self.due, place = self.due, None, (len(records) - 1) // 2
        before, chosen, after = records[:place], records[place], records[place + 1 :]
        expected = self._course.expected
        if kind is Unusual.REPEATED:
            records = [*before, chosen, chosen, *after]
        elif kind is Unusual.ABORTED:
            self._write_aborted(topic, index, chosen)
            # Where ids are compared, an output shows the mistake even if duplicates are allowed.
            if expected.pipelines and not expected.needs_baseline:
                records = [*before, *after]
        else:
            spoilt = chosen._replace(value=_GARBAGE if kind is Unusual.UNPARSABLE else None)
            self._course.droppable.append((topic, spoilt))
            records = [*before, spoilt, *after]
        super()._write_share(topic, index, records)
        self._course.unusual = kind
