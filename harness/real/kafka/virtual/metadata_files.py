"""Reads the committed metadata from the files of the active controller, which disturbs no server."""

import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from fencepost.harness.real.hosts.server_host import ServerHost
from fencepost.harness.real.kafka.observation.metadata_records import OF_TOPICS, MetadataSchemas
from fencepost.harness.real.kafka.servers import log_directory
from fencepost.harness.wire.codec.batches import CONTROL, HEADER_BYTES, LOG_OVERHEAD_BYTES, read_header, read_records


class MetadataFiles:
    """Reads `__cluster_metadata` incrementally.

    jar: the release's kafka-metadata jar, which has the records' schemas.
    next_offset: all committed records before it have been read.
    """

    def __init__(self, jar: Path) -> None:
        self.next_offset = 0
        self._schemas = MetadataSchemas(jar)

    def read_new(self, leader: ServerHost, high_watermark: int) -> list[list[Any]]:
        """Return [offset, type, fields] of each record about topics and settings that was newly committed."""
        found: list[list[Any]] = []
        if high_watermark <= self.next_offset:
            return found
        for batch in _batches(log_directory(leader) / "__cluster_metadata-0", self.next_offset):
            header = read_header(batch)
            end_offset = header.base_offset + header.last_offset_delta + 1
            if end_offset > high_watermark or header.base_offset != self.next_offset:
                break
            if not header.attributes & CONTROL:
                for record in read_records(batch, sys.maxsize):
                    found += self._schemas.for_history(
                        self.next_offset + record.offset_delta, record.value or b"", OF_TOPICS
                    )
            self.next_offset = end_offset
        return found


def _batches(folder: Path, from_offset: int) -> Iterator[bytes]:
    for segment in sorted(folder.glob("*.log")):
        content, position = segment.read_bytes(), 0
        while position + HEADER_BYTES <= len(content):
            header = read_header(content[position : position + HEADER_BYTES])
            end = position + LOG_OVERHEAD_BYTES + header.length
            if header.length <= 0 or end > len(content):
                break
            if header.base_offset >= from_offset:
                yield content[position:end]
            position = end
