"""Runs a project's producer by itself, and records what it writes."""

import heapq
import time
from itertools import groupby, islice

from fencepost.harness.tools.applications.cluster.topic_access import read_client_records
from fencepost.harness.tools.applications.cluster.watch import WATCH_S
from fencepost.harness.tools.applications.discovery.observer import Observer
from fencepost.harness.tools.applications.discovery.recorded_file import recording_of
from fencepost.harness.tools.applications.effects.places import INTERNAL_TOPIC
from fencepost.harness.tools.applications.processes.output_tail import secrets_of
from fencepost.harness.tools.applications.results.wrong_address import tried_brokers
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.histories.errors import InputError

_MOST_RECORDS = 1_000
#: How long the user waits for a slow producer, from its first record on.
_LONGEST_REAL_S = 30
#: The longest silence, on the producer's clock. The command may first have to build the program.
_LONGEST_SILENCE_S = 120
_GRACE_US = 2_000_000


class Recorder(Observer):
    """Observes a deployment whose only service is the producer."""

    def _follow(self) -> bool:
        [producer] = self._supervisors
        producer.shorten_grace(_GRACE_US)
        self._progress.begin("recording")
        news_s, first_record_real_s, records = self._server.monotonic_s(), None, 0
        while records < _MOST_RECORDS and self._server.monotonic_s() < news_s + _LONGEST_SILENCE_S:
            has_ended = producer.wait(WATCH_S)
            self._traffic.update()
            if self._traffic.records.total() > records:
                news_s, records = self._server.monotonic_s(), self._traffic.records.total()
                first_record_real_s = first_record_real_s or time.monotonic()
            self._progress.at(0, f"records of the producer: {records:,}")
            has_created = self._create(self._missing_topics())
            if not records and (has_created or (has_ended and self._traffic.missing)):
                return False
            is_late = first_record_real_s is not None and time.monotonic() > first_record_real_s + _LONGEST_REAL_S
            if has_ended or is_late or self._lacks_server() or (not records and tried_brokers(self._server, producer)):
                break
        return True

    def _conclude(self) -> None:
        [producer] = self._supervisors
        topics = sorted(topic for topic in self._traffic.written if not INTERNAL_TOPIC.search(topic))
        if not topics:
            self._note_failure(
                producer, [*producer.failures, "the producer wrote no record; correct it, or give --sample JSON"]
            )
        # These values stand in fencepost.toml anyway.
        public = [
            text for name, text in self._deployment.services[0].command.environment.pairs if not secrets_of(name, "")
        ]
        for topic in topics:
            try:
                self._discovery.recordings[topic] = recording_of(
                    topic, self._first_records(topic), self._traffic.uses_transactions, public
                )
            except InputError as error:
                self._discovery.failures.append(
                    f"the producer's records for {topic} were not kept: {error}; give --sample JSON instead"
                )

    def _first_records(self, topic: str) -> list[ClientRecord]:
        """Return the committed records in the order of their timestamps. Each partition keeps its own order."""
        by_partition = groupby(read_client_records(self._server, topic), key=lambda entry: entry[0])
        partitions = [[record for *_, record in entries] for _, entries in by_partition]
        return list(islice(heapq.merge(*partitions, key=lambda record: record.timestamp_ms), _MOST_RECORDS))
