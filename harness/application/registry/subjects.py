"""The built-in schema registry: the part of Confluent's REST API that serializers use. It checks no compatibility."""

import hashlib
import threading
import uuid
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, NamedTuple
from urllib.parse import parse_qs, unquote

from fencepost.harness.payloads.coding import normalized
from fencepost.harness.payloads.schemas import Format, PayloadError, Schema

MOST_VERSIONS = 10_000
_LARGEST_ID = 2**31 - 1
#: Confluent's error codes. Each begins with the status.
_NO_SUBJECT, _NO_VERSION, _NO_SCHEMA, _INVALID_SCHEMA, _NOT_PERMITTED = 40401, 40402, 40403, 42201, 42205


class RegistryError(PayloadError):
    """An error of the API."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code, self.status = code, int(str(code)[:3])


class Reference(NamedTuple):
    """Another schema, with the name under which one uses it."""

    name: str
    subject: str
    version: int


@dataclass(frozen=True, slots=True)
class _Entry:
    """A schema of the registry.

    guid: follows from its content. So does its id, and the bytes of a record are the same in every run.
    """

    schema: Schema
    references: tuple[Reference, ...]
    guid: uuid.UUID

    @property
    def id(self) -> int:
        return 1 + self.guid.int % _LARGEST_ID

    def to_data(self, is_serialized: bool) -> dict[str, Any]:
        schema = normalized(self.schema) if is_serialized and self.schema.format is Format.PROTOBUF else self.schema
        data = {"id": self.id, "guid": str(self.guid), "schemaType": schema.format, "schema": schema.text}
        return data | ({"references": [one._asdict() for one in self.references]} if self.references else {})


class Subjects:
    """The schemas of one run. Any thread may ask."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        #: By id, and by GUID.
        self._entries: dict[str, _Entry] = {}
        self._versions: dict[str, list[_Entry]] = {}

    def answer(self, method: str, target: str, body: Mapping[str, Any]) -> Any:
        """Return the JSON data for a request. Raises RegistryError.

        target: the path with the query.
        """
        path, _, query = target.partition("?")
        parts = [unquote(part) for part in path.split("/") if part]
        try:
            with self._lock:
                return self._route([method, *parts], body, parse_qs(query).get("format") == ["serialized"])
        except RegistryError:
            raise
        except PayloadError as error:
            raise RegistryError(_INVALID_SCHEMA, str(error)) from None

    def _route(self, request: list[str], body: Mapping[str, Any], is_serialized: bool) -> Any:
        match request:
            case ["POST", "subjects", subject, "versions"]:
                self._register(subject, entry := self._entry_of(body))
                return self._described(subject, entry, is_serialized)
            case ["POST", "subjects", subject]:
                return self._described(subject, self._entry_of(body), is_serialized)
            case ["GET", "subjects"]:
                return sorted(self._versions)
            case ["GET", "subjects", subject, "versions"]:
                return list(range(1, len(self._of_subject(subject)) + 1))
            case ["GET", "subjects", subject, "versions", version]:
                return self._described(subject, self._version(subject, version), is_serialized)
            case ["GET", "schemas", "ids" | "guids", key]:
                return self._by_id(key).to_data(is_serialized)
            case ["GET", "schemas", "ids", key, "subjects"]:
                return list(self._uses(key))
            case ["GET", "schemas", "ids", key, "versions"]:
                return [{"subject": subject, "version": version} for subject, version in self._uses(key).items()]
            case ["GET", "schemas", "types"]:
                return list(Format)
            case ["GET", "config"]:
                return {"compatibilityLevel": "NONE"}
            case ["PUT", "config", *_] | ["GET"]:
                return body
        raise RegistryError(
            404, "Fencepost's schema registry lacks this request; name a real one with --schema-registry"
        )

    def _entry_of(self, body: Mapping[str, Any]) -> _Entry:
        try:
            given = body.get("references") or ()
            references = tuple(Reference(str(one["name"]), str(one["subject"]), int(one["version"])) for one in given)
            kind, text = Format(body.get("schemaType") or Format.AVRO), str.strip(body["schema"])
        except (ArithmeticError, KeyError, TypeError, ValueError):
            raise PayloadError("the body needs schema, and may have schemaType and references") from None
        used = {one.name: self._version(one.subject, str(one.version)) for one in references}
        schema = Schema(kind, text, tuple((name, one.schema) for name, one in used.items()))
        # A schema that our libraries cannot read may still serve its clients.
        with suppress(PayloadError):
            text = normalized(schema).text
        content = ascii([kind.value, text, sorted((name, one.id) for name, one in used.items())])
        guid = uuid.UUID(bytes=hashlib.sha256(content.encode()).digest()[:16])
        return self._entries.get(str(guid)) or _Entry(schema, references, guid)

    def _register(self, subject: str, entry: _Entry) -> None:
        if entry in self._versions.get(subject, ()):
            return
        if sum(map(len, self._versions.values())) >= MOST_VERSIONS:
            raise RegistryError(_NOT_PERMITTED, f"the registry holds at most {MOST_VERSIONS:,} versions")
        if self._entries.setdefault(str(entry.id), entry) != entry:
            raise RegistryError(_NOT_PERMITTED, "another schema has the same hash; change this one a little")
        self._entries[str(entry.guid)] = entry
        self._versions.setdefault(subject, []).append(entry)

    def _described(self, subject: str, entry: _Entry, is_serialized: bool) -> dict[str, Any]:
        if entry not in (versions := self._of_subject(subject)):
            raise RegistryError(_NO_SCHEMA, "the subject lacks this schema")
        return {"subject": subject, "version": versions.index(entry) + 1, **entry.to_data(is_serialized)}

    def _of_subject(self, subject: str) -> list[_Entry]:
        if subject not in self._versions:
            raise RegistryError(_NO_SUBJECT, f"the registry has no subject {subject!r:.100}")
        return self._versions[subject]

    def _version(self, subject: str, version: str) -> _Entry:
        versions = self._of_subject(subject)
        known = {str(number): one for number, one in enumerate(versions, 1)}
        known |= dict.fromkeys(("latest", "-1"), versions[-1])
        if version not in known:
            raise RegistryError(_NO_VERSION, f"the subject has no version {version!r:.20}")
        return known[version]

    def _by_id(self, key: str) -> _Entry:
        if key not in self._entries:
            raise RegistryError(_NO_SCHEMA, f"the registry of FENCEPOST_SCHEMA_REGISTRY_URL has no schema {key:.40}")
        return self._entries[key]

    def _uses(self, key: str) -> dict[str, int]:
        entry = self._by_id(key)
        return {subject: own.index(entry) + 1 for subject, own in self._versions.items() if entry in own}
