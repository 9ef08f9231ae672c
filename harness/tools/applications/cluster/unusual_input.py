"""Writes an application's test input with one unusual record in it, or in transactions.

`exec --sweep` uses this to see whether a consumer survives a tombstone, an unparsable value, a duplicate or an aborted
record. `Writer` is the harness's own producer. It calls `_write_share` with the records for one partition, and this
subclass changes the middle one of them.
"""

import math
import threading

from fencepost.harness.tools.applications.cluster.topic_access import Writer
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.input_mutations import InputMutation, enlarged
from fencepost.harness.tools.applications.deployment.run_records import UnusualRecord
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.wire.codec.batches import ClientRecord

#: The default of max.message.bytes, and the largest record that is worth its time.
_DEFAULT_BYTES, _MOST_BYTES = 1_048_588, 16 << 20
#: The batch's header, the key and the headers need the rest. Clients take that much by default too.
_SHARE_OF_LIMIT = 0.95
#: The records of a large transaction are far below the size of a fetch.
_TRANSACTION_RECORD_BYTES = 64 << 10


class UnusualWriter(Writer):
    """A producer of test input that, when told to, makes one record unusual, such as a tombstone or a duplicate.

    An ordinary record follows the unusual one in its partition. So a service need not commit a record that it drops,
    and one that drops the whole batch is found out.
    due: the change to make, and its topic. The caller sets it, and it becomes None once the record is written. For
        input in transactions it stays set, so that the partitions end with a transaction marker.
    """

    def __init__(self, server: ClusterServer, is_over: threading.Event, deployment: Deployment) -> None:
        super().__init__(server, is_over)
        self._deployment = deployment
        self.written: UnusualRecord | None = None
        self.due: tuple[InputMutation, str] | None = None

    def _write_share(self, topic: str, index: int, records: list[ClientRecord]) -> None:
        kind = self.due[0] if self.due is not None and self.due[1] == topic else None
        if kind is not None and kind.in_transactions:
            self._write_transaction(topic, index, records, commits=True)
            self.written = self.written or UnusualRecord(topic)
        elif kind is not None and (changed := self._with_unusual(kind, topic, index, records)):
            self.due = None
            super()._write_share(topic, index, changed)
            self.written = self.written or UnusualRecord(topic)
        else:
            super()._write_share(topic, index, records)

    def _with_unusual(
        self, kind: InputMutation, topic: str, index: int, records: list[ClientRecord]
    ) -> list[ClientRecord]:
        """Return these records with the middle one made unusual; nothing if this change does not apply to them."""
        expected = self._deployment.expected
        middle = (len(records) - 1) // 2
        before, chosen, after = records[:middle], records[middle], records[middle + 1 :]
        if not after:
            return []
        if kind.is_repeated:
            self.written = UnusualRecord(topic, added_keys=(chosen.key,))
            return [*before, chosen, chosen, *after]
        if kind.aborted_bytes is not None:
            self._write_aborted(topic, index, chosen, kind.aborted_bytes)
            # If outputs are matched with inputs by id, the record is written only as aborted, so any output for it is
            # wrong. Otherwise it is written again, so that the committed input is the same as in other runs.
            compares_ids = (expected.pipelines or expected.finds_effects) and not expected.needs_baseline
            return [*before, *after] if compares_ids else records
        bad = chosen if kind.damage is None else kind.damage(chosen)
        if kind.fills_limit:
            bad = enlarged(bad, self._large_bytes(topic))
        if bad == chosen:  # it lacks what the damage would take away
            return []
        self.written = UnusualRecord(topic, (bad,))
        if not expected.needs_baseline:
            return [*before, bad, *after]
        # A service that drops it must then have the output of the baseline.
        self.written = UnusualRecord(topic, (bad,), (chosen.key,))
        return [*before, bad, chosen, *after]

    def _write_aborted(self, topic: str, index: int, record: ClientRecord, total_bytes: int) -> None:
        size_bytes = max(len(record.value or b""), min(self._large_bytes(topic), _TRANSACTION_RECORD_BYTES))
        copies = math.ceil(total_bytes / size_bytes)
        records = [enlarged(record, size_bytes)] * copies if copies else [record]
        self._write_transaction(topic, index, records, commits=False, batch_bytes=size_bytes)

    def _large_bytes(self, topic: str) -> int:
        cluster = self._deployment.cluster
        with self._server.locked() as execution:
            images = [broker.image for broker in execution.cluster.running_brokers().values()]
            limits = [image.config("topic", topic, "max.message.bytes") for image in images]
        limits += [created.configs.get("max.message.bytes") for created in cluster.topics if created.name == topic]
        limit = next(filter(None, limits), cluster.properties.get("message.max.bytes", _DEFAULT_BYTES))
        return int(_SHARE_OF_LIMIT * min(int(limit), _MOST_BYTES))
