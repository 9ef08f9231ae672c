"""Sends a broker's requests to the share coordinators, and retries them a few times (PersisterStateManager)."""

from collections.abc import Callable, Sequence
from functools import partial

from fencepost.histories.group_partitions import SHARE_TOPIC, group_partition
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol.share_group import ShareKey, ShareStateResponse, StateRequest

_ATTEMPTS = 5
#: The first backoff is the write timeout divided by this, which gives Kafka's 1 s. It doubles with each attempt.
_BACKOFFS_PER_TIMEOUT = 5
_RETRIABLE = (errors.NOT_COORDINATOR, errors.COORDINATOR_NOT_AVAILABLE, errors.COORDINATOR_LOAD_IN_PROGRESS)
OnResponse = Callable[[ShareStateResponse], None]
Responses = dict[ShareKey, ShareStateResponse]


def state_partition(image: MetadataImage, config: KafkaConfig, key: ShareKey) -> int:
    """Return the key's partition of __share_group_state, or -1 if the image lacks that topic."""
    count = image.partition_counts.get(image.topics.get(SHARE_TOPIC, ""), 0)
    return group_partition(str(key), count, config.coordinator_hash) if count else -1


class Persister:
    """A broker's client of the share coordinators, which it finds in the broker's own metadata image.

    create_topic: requests the creation of __share_group_state.
    """

    def __init__(self, node: Node, config: KafkaConfig, image: MetadataImage, create_topic: Callable[[], None]) -> None:
        self._node = node
        self._config = config
        self._image = image
        self._create_topic = create_topic

    def coordinator_of(self, key: ShareKey) -> int:
        """Return the broker that coordinates the key, or -1. The first search creates the topic."""
        if SHARE_TOPIC not in self._image.topics:
            self._create_topic()
        index = state_partition(self._image, self._config, key)
        state = self._image.partitions.get((self._image.topics.get(SHARE_TOPIC, ""), index))
        return -1 if state is None else state.leader

    def send(self, request: StateRequest, then: OnResponse, attempt: int = 0) -> None:
        """Call `then(response)` once, in a later event. After COORDINATOR_NOT_AVAILABLE the outcome is unknown."""
        if (coordinator := self.coordinator_of(request.key)) < 0:
            self._node.schedule(0, self._on_response, None, request, then, attempt)
        else:
            timeout_us = self._config.request_timeout_us
            self._node.request(
                coordinator, "share state", request, timeout_us, self._on_response, request, then, attempt
            )

    def _on_response(
        self, response: ShareStateResponse | None, request: StateRequest, then: OnResponse, attempt: int
    ) -> None:
        if response is not None and response.error not in _RETRIABLE:
            then(response)
        elif attempt + 1 < _ATTEMPTS:
            backoff_us = self._config.share_write_timeout_us // _BACKOFFS_PER_TIMEOUT << attempt
            self._node.schedule(backoff_us, self.send, request, then, attempt + 1)
        else:
            then(ShareStateResponse(errors.COORDINATOR_NOT_AVAILABLE))

    def send_all(self, requests: Sequence[StateRequest], then: Callable[[Responses], None]) -> None:
        """Send requests about different keys, and call `then` with all responses."""
        responses: Responses = {}

        def take(key: ShareKey, response: ShareStateResponse) -> None:
            responses[key] = response
            if len(responses) == len(requests):
                then(responses)

        for request in requests:
            self.send(request, partial(take, request.key))
        if not requests:
            then(responses)
