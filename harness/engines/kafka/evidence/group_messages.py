"""Translates the requests to a group coordinator, and its responses, into the fields of the simulation's events."""

import zlib
from base64 import b64decode
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from fencepost.checkers.kafka.registers.refusals import INDEFINITE_OF_OFFSETS
from fencepost.checkers.state.metadata_view import MetadataView
from fencepost.harness.engines.kafka.evidence.consumer_groups import topic_label
from fencepost.harness.engines.kafka.evidence.coordinator_records import CoordinatorSchemas
from fencepost.harness.engines.kafka.evidence.messages import Body, Exchange, Part, TopicPartitions, parts_of

#: Kafka's name of a request -> its name in a `group-request`
APIS = {
    "JoinGroup": "join",
    "SyncGroup": "sync",
    "Heartbeat": "heartbeat",
    "LeaveGroup": "leave",
    "ConsumerGroupHeartbeat": "consumer-heartbeat",
    "OffsetCommit": "commit",
    "TxnOffsetCommit": "txn-commit",
    "OffsetDelete": "delete-offsets",
    "DeleteGroups": "delete-group",
}
type Fields = dict[str, Any]


def attached_to(leader_epoch: int, metadata: str | None) -> list[int] | None:
    """Return an offset's entry in `attached`, or None if it has neither a leader epoch nor metadata."""
    return [leader_epoch, zlib.crc32((metadata or "").encode())] if leader_epoch >= 0 or metadata else None


class GroupMessages:
    """A message about several groups or members gives one result for each, in the order of its request."""

    def __init__(self, metadata: MetadataView, schemas: CoordinatorSchemas) -> None:
        self._metadata, self._schemas = metadata, schemas

    def parts(self, body: Body) -> dict[str, Part]:
        """Return what a message says of each partition, by names such as `orders-0`."""
        named = {}
        for place, part in parts_of(body):
            is_known = place.topic_id in self._metadata.created
            topic = place.topic or (self._metadata.name_of(place.topic_id) if is_known else place.topic_id)
            named[f"{topic}-{place.index}"] = part
        return named

    def _by_id(self, topics: Iterable[TopicPartitions]) -> list[str]:
        labels = ((topic_label(self._metadata, topic["topicId"]), topic["partitions"]) for topic in topics)
        return sorted(f"{label}-{index}" for label, indexes in labels for index in indexes)

    def requests(self, exchange: Exchange) -> Iterator[tuple[str, Fields]]:
        """Yield the group and the fields of each `group-request`."""
        body, api = exchange.request, APIS[exchange.api]
        fields: Fields = {
            "api": api,
            "member": body.get("memberId", ""),
            "instance": body.get("groupInstanceId", body.get("instanceId")),
            "generation": body.get("generationId", body.get("generationIdOrMemberEpoch", body.get("memberEpoch", -1))),
        }
        if api == "delete-group":
            yield from ((group, fields) for group in body["groupsNames"])
        elif api == "leave" and body["members"]:
            for member in body["members"]:
                yield body["groupId"], {**fields, "member": member["memberId"], "instance": member["groupInstanceId"]}
        else:
            yield body["groupId"], fields | self._asked(api, body)

    def _asked(self, api: str, body: Body) -> Fields:
        match api:
            case "join" if body["protocols"]:
                topics, owned = self._schemas.subscription(b64decode(body["protocols"][0]["metadata"]))
                return {
                    "topics": topics,
                    "owned": owned,
                    "protocols": [protocol["name"] for protocol in body["protocols"]],
                    "session_timeout_us": body["sessionTimeoutMs"] * 1_000,
                    "rebalance_timeout_us": body["rebalanceTimeoutMs"] * 1_000,
                }
            case "sync":
                shares = (
                    (assignment["memberId"], b64decode(assignment["assignment"])) for assignment in body["assignments"]
                )
                return {"assignment": {member: self._schemas.assignment(data) for member, data in shares}}
            case "consumer-heartbeat":
                partitions = body["topicPartitions"]
                return {
                    "topics": body["subscribedTopicNames"],
                    "regex": body.get("subscribedTopicRegex"),
                    "owned": None if partitions is None else self._by_id(partitions),
                    **({"assignor": assignor} if (assignor := body.get("serverAssignor")) else {}),
                }
            case "commit" | "txn-commit":
                parts = self.parts(body)
                attached = {
                    name: attached_to(part["committedLeaderEpoch"], part["committedMetadata"])
                    for name, part in parts.items()
                }
                retention_ms = body.get("retentionTimeMs", -1)
                return {
                    "offsets": {name: part["committedOffset"] for name, part in parts.items()},
                    "attached": {name: value for name, value in attached.items() if value},
                    **({"retention_us": retention_ms * 1_000} if retention_ms >= 0 else {}),
                }
        return {}

    def response(self, exchange: Exchange, group: str, member: str) -> tuple[str | None, Fields]:
        """Return the error and the fields of the `group-response` to one of an exchange's requests."""
        body, api = exchange.response, APIS[exchange.api]
        if (error := body.get("errorCode")) is not None:
            return error, {}
        match api:
            case "delete-group":
                return next((result["errorCode"] for result in body["results"] if result["groupId"] == group), None), {}
            case "leave":
                return _first(
                    [entry["errorCode"] for entry in body["members"] if member in ("", entry["memberId"])]
                ), {}
            case "join":
                return None, {"member": body["memberId"], "generation": body["generationId"], "leader": body["leader"]}
            case "sync":
                assert isinstance(body["assignment"], str)
                return None, {"assignment": self._schemas.assignment(b64decode(body["assignment"]))}
            case "consumer-heartbeat":
                given = body["assignment"]
                assert not isinstance(given, str)
                assignment = None if given is None else self._by_id(given["topicPartitions"])
                return None, {"member": body["memberId"], "generation": body["memberEpoch"], "assignment": assignment}
        errors = {name: part["errorCode"] for name, part in self.parts(body).items()}
        refused = sorted(name for name, error in errors.items() if error is not None)
        if len(refused) == len(errors) or not INDEFINITE_OF_OFFSETS.isdisjoint(errors.values()):
            return _first(list(errors.values())), {}
        return None, {"partial": True, "refused": refused} if refused else {}


def _first(errors: Sequence[str | None]) -> str | None:
    """Return the error that stands for all. One that leaves the outcome open comes first."""
    return next((error for error in errors if error in INDEFINITE_OF_OFFSETS), next(filter(None, errors), None))
