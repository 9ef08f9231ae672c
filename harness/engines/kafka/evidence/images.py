"""Replays metadata records into an image. A snapshot must have the same metadata as the log up to its end offset."""

import zlib
from collections.abc import Iterable, Sequence
from dataclasses import astuple
from typing import Any

from fencepost.checkers.state.metadata_view import PartitionMetadata, partition_after
from fencepost.histories.vocabulary import RecordFields


class Image:
    """Topics, partitions, settings, brokers, features, producer ids, quotas and ACLs."""

    def __init__(self) -> None:
        self._topics: dict[str, str] = {}
        self._partitions: dict[tuple[str, int], PartitionMetadata] = {}
        self._brokers: dict[int, RecordFields] = {}
        #: The other entries, by a key that begins with their kind.
        self._rows: dict[tuple[Any, ...], Any] = {}

    @property
    def digest(self) -> str:
        partitions = ((place, astuple(state)) for place, state in self._partitions.items())
        tables = self._topics.items(), partitions, self._brokers.items(), self._rows.items()
        return f"{zlib.crc32(repr([sorted(map(repr, table)) for table in tables]).encode()):08x}"

    def differences_from(self, expected: Image) -> list[list[Any]]:
        """Return [entry, its value here, its expected value] of each differing entry. A missing value is None."""
        found, wanted = self._entries(), expected._entries()
        names = sorted({*found, *wanted})
        return [
            [list(name), found.get(name), wanted.get(name)] for name in names if found.get(name) != wanted.get(name)
        ]

    def _entries(self) -> dict[tuple[str, ...], str]:
        entries: dict[tuple[Any, ...], object] = {
            **{("topic", topic_id): name for topic_id, name in self._topics.items()},
            **{("partition", *place): state for place, state in self._partitions.items()},
            **{("broker", broker): registration for broker, registration in self._brokers.items()},
            **self._rows,
        }
        return {tuple(map(str, name)): str(value) for name, value in entries.items()}

    def take(self, records: Iterable[Sequence[Any]]) -> Image:
        """Apply records in the history's form, and return this image."""
        for _, kind, fields in records:
            self._take(kind, dict(sorted(fields.items())))  # the order that they have in a stored history
        return self

    def _take(self, kind: str, fields: RecordFields) -> None:
        match kind:
            case "TopicRecord":
                self._topics[fields["topic_id"]] = fields["name"]
            case "RemoveTopicRecord":
                name = self._topics.pop(fields["topic_id"], None)
                self._partitions = {
                    at: partition for at, partition in self._partitions.items() if at[0] != fields["topic_id"]
                }
                self._rows = {key: row for key, row in self._rows.items() if key[:3] != ("config", "topic", name)}
            case "PartitionRecord" | "PartitionChangeRecord":
                place = fields["topic_id"], fields["partition"]
                if (after := partition_after(self._partitions.get(place), kind, fields)) is not None:
                    self._partitions[place] = after
            case "ClearElrRecord":
                self._clear_eligible(fields["name"])
            case "RegisterBrokerRecord":
                self._brokers[fields["broker_id"]] = {
                    **fields,
                    "in_controlled_shutdown": bool(fields["in_controlled_shutdown"]),
                }
            case "BrokerRegistrationChangeRecord" if fields["broker_id"] in self._brokers:
                self._brokers[fields["broker_id"]] |= {
                    name: field for name, field in fields.items() if field is not None
                }
            case "UnregisterBrokerRecord":
                self._brokers.pop(fields["broker_id"], None)
            case "ConfigRecord":
                self._set(("config", fields["resource_type"], fields["resource_name"], fields["name"]), fields["value"])
            case "FeatureLevelRecord":
                self._set(("feature", fields["name"]), fields["level"] or None)
            case "ProducerIdsRecord":
                self._set(("producer ids",), fields["next_producer_id"])
            case "ClientQuotaRecord":
                entity = sorted(repr(part) for part in fields["entity"])
                self._set(("quota", *entity, fields["name"]), None if fields["remove"] else fields["value"])
            case "AccessControlEntryRecord" | "RemoveAccessControlEntryRecord":
                self._set(("acl", fields["id"]), fields if kind == "AccessControlEntryRecord" else None)

    def _set(self, key: tuple[Any, ...], value: object) -> None:
        if value is None:
            self._rows.pop(key, None)
        else:
            self._rows[key] = value

    def _clear_eligible(self, topic: str) -> None:
        for (topic_id, index), state in list(self._partitions.items()):
            if topic in ("", self._topics.get(topic_id)) and (state.eligible_leader_replicas or state.last_known_elr):
                cleared = {
                    "topic_id": topic_id,
                    "partition": index,
                    "eligible_leader_replicas": (),
                    "last_known_elr": (),
                }
                self._take("PartitionChangeRecord", cleared)
