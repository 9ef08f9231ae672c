"""Reads the committed metadata of a managed cluster from the active controller, as an observer of the quorum does.

A managed cluster is a real one that Fencepost has started. The checkers compare the answers to admin requests with what
the quorum has committed. So this module sends Fetch requests for the metadata log, and decodes the records about topics
and settings below the high watermark.
"""

import uuid
from datetime import timedelta
from pathlib import Path
from typing import Any

from kio.records.readers import read_batch

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.observation.metadata_records import OF_TOPICS, MetadataSchemas, RecordKinds

#: Uuid.METADATA_TOPIC_ID.
_TOPIC_ID = uuid.UUID(int=1)
_TIMEOUT_S = 0.5
#: The bit of a batch's attributes that marks control records, such as a change of leader.
_CONTROL = 0x20


class MetadataLog:
    """Reads `__cluster_metadata` incrementally.

    jar: the release's kafka-metadata jar, which has the records' schemas.
    next_offset: all committed records before it have been read.
    """

    def __init__(self, jar: Path, cluster_id: str, port: int, kinds: RecordKinds = OF_TOPICS) -> None:
        self._kinds = kinds
        self.next_offset = 0
        self._schemas = MetadataSchemas(jar)
        self._cluster_id = cluster_id
        self._port = port
        self._epoch = self._last_epoch = 0
        self._address = ""
        self._connection: Connection | None = None

    def read_new(self, address: str) -> list[list[Any]]:
        """Return [offset, type, fields] of each newly committed record of the chosen kinds.

        The list is empty if the controller at that address does not answer or is not active.
        """
        try:
            if self._connection is None or address != self._address:
                self.close()
                self._connection, self._address = Connection(self._port, _TIMEOUT_S, address), address
            return self._committed(self._fetch(self._connection))
        except OSError:
            self.close()
            return []

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def _fetch(self, connection: Connection) -> Any:
        api = schema("fetch", 13)
        partition = api.FetchPartition(
            partition=0,
            current_leader_epoch=self._epoch,
            fetch_offset=self.next_offset,
            last_fetched_epoch=self._last_epoch,
            log_start_offset=0,
            partition_max_bytes=1 << 20,
        )
        answer = connection.ask(
            api.FetchRequest(
                cluster_id=self._cluster_id,
                replica_id=-1,
                max_wait=timedelta(0),
                min_bytes=0,
                topics=(api.FetchTopic(topic_id=_TOPIC_ID, partitions=(partition,)),),
                forgotten_topics_data=(),
            )
        )
        return answer.responses[0].partitions[0] if answer.responses else None

    def _committed(self, answer: Any) -> list[list[Any]]:
        if answer is None or answer.error_code:
            # The response to a fetch with an old epoch names the current one.
            self._epoch = max(self._epoch, answer.current_leader.leader_epoch if answer is not None else 0)
            return []
        content = answer.records or b""
        at = 0
        found = []
        while at < len(content):
            batch, size = read_batch(content, at)
            at += size
            end_offset = batch.base_offset + batch.last_offset_delta + 1
            if end_offset > answer.high_watermark:
                break
            if not batch.attributes & _CONTROL:
                for index, record in enumerate(batch.records):
                    found += self._schemas.for_history(batch.base_offset + index, record.value or b"", self._kinds)
            self.next_offset, self._last_epoch = end_offset, batch.partition_leader_epoch
        return found
