"""Prepares a real broker's response for the application, so that it can be treated like that of a simulated broker.

With `--real-kafka`, the application connects to a *relay* in Fencepost, which passes its requests on to real brokers.
Each decoded response goes through three steps here:

- The brokers' addresses become those of the relay, so that the client does not bypass it.
- It gets fields that begin with `_`, such as the outcome of each batch. They are not sent; the history's operations are
  made from them. An *attempt* is one sending of a batch, and has a name in the history.
- Its points are returned: the moments for which a fault can wait, such as "acknowledged".
"""

from collections.abc import Iterator
from typing import Any

from fencepost.harness.tools.applications.real_brokers.batch_names import BatchNames
from fencepost.harness.wire.broker.api import Outcome, RequestFrame, request_frames
from fencepost.harness.wire.broker.operations import FENCED
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.broker.subjects import topic_of_place
from fencepost.harness.wire.codec.consumer_protocol import read_assignment
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.requests.missing_groups import source_topics
from fencepost.histories.event import FAIL, INFO, OK
from fencepost.model.client.classification import PRODUCE, is_definite

Values = dict[str, Any]
#: The name of each point, with the topics, groups or transactional ids that it concerns.
type Points = dict[str, list[str]]
#: By Streams group and subtopology, the topics that it reads.
type Topologies = dict[str, dict[str, list[str]]]


class Responses:
    """Rewrites a real broker's responses on one connection, and adds what the history needs.

    host: the node id of the application's instance.
    topologies: is shared by all connections.
    """

    def __init__(self, context: SharedContext, names: BatchNames, host: int, topologies: Topologies) -> None:
        self._context, self._names, self._host, self._topologies = context, names, host, topologies

    def complete(self, frame: RequestFrame, values: Values) -> Points:
        """Rewrite a decoded response in place, and return the failpoints that it passes, such as "acknowledged"."""
        request = frame.message
        self._replace_addresses(values)
        match frame.api.title:
            case "Produce":
                return self._of_produce(request, values)
            case "Fetch":
                return self._of_fetch(frame, values)
            case "OffsetCommit" | "TxnOffsetCommit":
                errors = [partition["error_code"] for _, partition in self._partitions(values["topics"])]
                return {"committed": [request.group_id] if None in errors else []}
            case "SyncGroup" | "ConsumerGroupHeartbeat" if values["error_code"] is None:
                values["_assigned"] = self._assigned(values["assignment"])
                return {"assigned": [request.group_id] if values["_assigned"] else []}
            case "StreamsGroupHeartbeat" if values["error_code"] is None:
                values["_assigned"] = self._of_tasks(request, values["active_tasks"])
                return {"assigned": [request.group_id] if values["_assigned"] else []}
            case "EndTxn" if values["error_code"] is None:
                return {"ended-transaction": [request.transactional_id]}
            case "OffsetFetch":
                values.setdefault("groups", [{"error_code": None, **values, "group_id": request.get("group_id")}])
                for group in values["groups"]:
                    self._name_topics(group["topics"])
            case "Metadata":
                for topic in values["topics"]:
                    self._context.learn_topic(topic["name"], topic.get("topic_id"))
            case "ApiVersions":
                values["api_keys"] = list(self._readable(values["api_keys"]))
        return {}

    def _replace_addresses(self, values: Values) -> None:
        nodes = [*values.get("brokers", ()), *values.get("coordinators", ()), *values.get("node_endpoints", ())]
        for node in (values, *nodes):
            node_id: Any = node.get("node_id", node.get("broker_id"))
            address = self._context.addresses.get((self._host, node_id))
            if address is not None and "host" in node:
                node["host"], node["port"] = address

    def _readable(self, offered: list[Values]) -> Iterator[Values]:
        """Yield the requests and versions that both the broker and Fencepost have."""
        frames = request_frames(self._context.mode)
        for api in offered:
            if api["api_key"] in frames:
                yield api | {"max_version": min(api["max_version"], frames[api["api_key"]].api.versions[-1])}

    def _name_topics(self, topics: list[Values]) -> None:
        """Fill in the names of the topics in a response.

        Newer versions have only a topic's id. Responses differ in the field for its name.
        """
        for topic in topics:
            topic["name"] = topic["topic"] = topic.get("topic") or self._context.name_in(Message(**topic))

    def _partitions(self, topics: list[Values], field: str = "partitions") -> Iterator[tuple[str, Values]]:
        self._name_topics(topics)
        return ((topic["name"], partition) for topic in topics for partition in topic[field])

    def _assigned(self, assignment: bytes | Values | None) -> list[tuple[str, Any]] | None:
        if isinstance(assignment, bytes):
            return list(read_assignment(assignment).partitions)
        return None if assignment is None else list(self._partitions(assignment["topic_partitions"]))

    def _of_tasks(self, request: Message, tasks: list[Values] | None) -> list[tuple[str, Any]] | None:
        """Return the partitions of a member's active tasks. Only a heartbeat that joins has their topics."""
        topics = self._topologies.setdefault(request.group_id, {})
        topics |= source_topics(request)
        if tasks is None:
            return None
        return [
            (topic, index)
            for task in tasks
            for topic in topics.get(task["subtopology_id"], ())
            for index in task["partitions"]
        ]

    def _of_produce(self, request: Message, values: Values) -> Points:
        sent = {
            (self._context.name_in(topic), partition.index): self._names.attempts[partition.batch]
            for topic in request.topic_data
            for partition in topic.partition_data
        }
        outcomes, written = values.setdefault("_outcomes", {}), []
        for topic, partition in self._partitions(values["responses"], "partition_responses"):
            attempt, error = sent[topic, partition["index"]], partition["error_code"]
            if error is None:
                attempt.offset = partition["base_offset"]
                outcomes[attempt.name] = Outcome(OK, None, {"base_offset": attempt.offset})
                written.append(topic)
            else:
                attempt.is_refused = error in FENCED or is_definite(PRODUCE, error)
                outcomes[attempt.name] = Outcome(FAIL if attempt.is_refused else INFO, error)
        return {"acknowledged": written, "acknowledged-in-transaction": written if request.transactional_id else []}

    def _of_fetch(self, frame: RequestFrame, values: Values) -> Points:
        offsets = {
            f"{topic_of_place(topic_partition, self._context)}-{topic_partition.number}": wanted.fetch_offset
            for topic_partition, wanted in frame.message.wanted.items()
        }
        fetched = []
        for topic, partition in self._partitions(values["responses"]):
            key = f"{topic}-{partition['partition_index']}"
            if partition["error_code"] is not None:
                continue
            named_batches = self._names.batches_in(key, partition["records"] or b"")
            offset = offsets.get(key, named_batches[0].base_offset if named_batches else partition["high_watermark"])
            partition.update(_batches=named_batches, _offset=offset, _is_first=key not in frame.session.fetched)
            frame.session.fetched.add(key)
            if named_batches:
                fetched.append(topic)
        return {"fetched": fetched}
