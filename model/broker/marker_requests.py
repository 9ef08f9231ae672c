"""Handles WriteTxnMarkers (KafkaApis.handleWriteTxnMarkersRequest).

Each marker is appended to each of its partitions with acks=all. The response is sent when all of them are committed or
have failed. Brokers trust each other, so the request is not authorised.
"""

from collections.abc import Callable

from fencepost.model.broker.coordinator_log import CoordinatorLog
from fencepost.model.broker.hosted_partitions import HostedPartitions
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import TopicPartition
from fencepost.model.protocol.records import Marker
from fencepost.model.protocol.transaction import TxnMarker, WriteTxnMarkersRequest, WriteTxnMarkersResponse

#: The errors of a coordinator that appends markers. The sender gets NOT_LEADER_OR_FOLLOWER instead, and retries.
_COORDINATOR_ERRORS = (errors.NOT_COORDINATOR, errors.COORDINATOR_NOT_AVAILABLE, errors.COORDINATOR_LOAD_IN_PROGRESS)


class _Results:
    """The response to one request, while its appends complete."""

    __slots__ = ("left", "reply", "results")

    def __init__(self, request: WriteTxnMarkersRequest, reply: Reply) -> None:
        self.reply = reply
        self.results: tuple[dict[TopicPartition, str | None], ...] = tuple(
            dict.fromkeys(marker.partitions) for marker in request.markers
        )
        self.left = sum(map(len, self.results))


class MarkerRequests:
    """Appends transaction markers to the partitions that this broker leads.

    writers: topic -> the coordinator's function that appends its markers, because it must also apply them. It is called
    with (partition, producer id, producer epoch, marker, transaction version, callback, *context), and calls
    `callback(error or None, *context)`.
    """

    def __init__(self, config: KafkaConfig, hosted: HostedPartitions, log: CoordinatorLog) -> None:
        self._log = log
        self._config = config
        self._hosted = hosted
        self.writers: dict[str, Callable[..., None]] = {}

    def handle(self, request: WriteTxnMarkersRequest, reply: Reply) -> None:
        """Append the markers, and answer with the result for each partition."""
        results = _Results(request, reply)
        if not results.left:
            reply.send(WriteTxnMarkersResponse(results.results))
        for number, marker in enumerate(request.markers):
            for topic_partition in dict.fromkeys(marker.partitions):
                self._append(marker, topic_partition, results, number)

    def _append(self, sent: TxnMarker, topic_partition: TopicPartition, results: _Results, number: int) -> None:
        topic, index = topic_partition
        fields = (sent.producer_id, sent.producer_epoch, Marker(sent.commit, sent.coordinator_epoch))
        context = (results, number, topic_partition)
        if f"{topic}-{index}" not in self._hosted.partitions:
            self._on_result(errors.UNKNOWN_TOPIC_OR_PARTITION, *context)
        elif topic in self.writers:
            self.writers[topic](index, *fields, sent.transaction_version, self._on_result, *context)
        else:
            self._log.append_marker(
                topic,
                index,
                *fields,
                sent.transaction_version,
                None,
                self._config.request_timeout_us,
                self._on_appended,
                *context,
            )

    def _on_appended(
        self, error: str | None, offset: int, results: _Results, number: int, topic_partition: TopicPartition
    ) -> None:
        self._on_result(error, results, number, topic_partition)

    @staticmethod
    def _on_result(error: str | None, results: _Results, number: int, topic_partition: TopicPartition) -> None:
        results.results[number][topic_partition] = (
            errors.NOT_LEADER_OR_FOLLOWER if error in _COORDINATOR_ERRORS else error
        )
        results.left -= 1
        if not results.left:
            results.reply.send(WriteTxnMarkersResponse(results.results))
