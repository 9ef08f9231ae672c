"""The built-in schema registry: the requests of Confluent's clients (RestService.java).

Each field and parameter is taken out of its request when it is used. What is left has had no effect, and is noted.
"""

import threading
from collections.abc import Iterable, Mapping
from http import HTTPStatus
from typing import Any
from urllib.parse import parse_qsl, unquote

from fencepost.harness.tools.applications.registry.subjects import (
    GLOBAL,
    LATEST,
    Code,
    RegisteredSchema,
    RegistryError,
    RegistrySetting,
    SchemaReference,
    Subjects,
    Version,
)
from fencepost.harness.wire.payloads.coding import normalized
from fencepost.harness.wire.payloads.schemas import Format, PayloadError

#: Schemas are always normalized, answers are verbose, and an id is the same under every subject.
_ALWAYS_MET = ("normalize", "verbose", "subject", "force")
_NOT_GIVEN: tuple[object, ...] = (None, False, "", "false", "False", [], {})
_MOST_NAMED = 10


class _UnknownRequestError(Exception):
    """No route has this method and path."""


class _RequestData:
    """The parameters and the body of a request."""

    def __init__(self, query: str, body: Mapping[str, Any]) -> None:
        self.unused: dict[str, Any] = {**dict(parse_qsl(query)), **body}
        self.with_deleted = self.flag("deleted")
        self._is_serialized = self.unused.get("format") == "serialized" and bool(self.take("format"))

    def take(self, name: str, default: object = None) -> Any:
        return self.unused.pop(name, None) or default

    def flag(self, name: str) -> bool:
        return str(self.take(name)).lower() == "true"

    def page(self, items: Iterable[object]) -> list[object]:
        try:
            offset, limit = int(self.take("offset", 0)), int(self.take("limit", -1))
        except ArithmeticError, TypeError, ValueError:
            raise RegistryError(HTTPStatus.BAD_REQUEST, "offset and limit must be numbers") from None
        return list(items)[offset:][: limit if limit > 0 else None]

    def of_entry(self, entry: RegisteredSchema) -> dict[str, Any]:
        is_compiled = self._is_serialized and entry.schema.format is Format.PROTOBUF
        schema = normalized(entry.schema) if is_compiled else entry.schema
        data = {"id": entry.id, "guid": str(entry.guid), "schemaType": schema.format, "schema": schema.text}
        return data | (
            {"references": [reference._asdict() for reference in entry.references]} if entry.references else {}
        )

    def of_version(self, version: Version) -> dict[str, Any]:
        return {"subject": version.subject, "version": version.number, **self.of_entry(version.entry)}


class RegistryApi:
    """The REST API of the built-in schema registry. Any thread may call it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._subjects = Subjects()
        self._without_effect: dict[str, None] = {}

    def answer(self, method: str, target: str, body: Mapping[str, Any]) -> Any:
        """Return the JSON data for a request, or the bare text of a schema. Raises RegistryError.

        target: the path with the query.
        """
        path, _, query = target.partition("?")
        request, given = [method, *(unquote(part) for part in path.split("/") if part)], _RequestData(query, body)
        with self._lock:
            try:
                answer = self._route(request, given)
            except _UnknownRequestError:
                lacks = f"the schema registry lacks {method} {path:.100}; name a real one with --schema-registry"
                self._subjects.notes[lacks] = None
                raise RegistryError(HTTPStatus.NOT_FOUND, lacks) from None
            except RegistryError:
                raise
            except PayloadError as error:
                raise RegistryError(Code.INVALID_SCHEMA, str(error)) from None
            for name, value in given.unused.items():
                if name not in _ALWAYS_MET and value not in _NOT_GIVEN:
                    self._without_effect[f"{name:.60}"] = None
        return answer

    def schema(self, key: str) -> RegisteredSchema:
        """Return the schema that has or had this id or GUID. Raises RegistryError."""
        if (entry := self._subjects.entries.get(key)) is None:
            raise RegistryError(
                Code.NO_SCHEMA, f"the registry of FENCEPOST_SCHEMA_REGISTRY_URL has no schema {key:.40}"
            )
        return entry

    def notes(self) -> list[str]:
        """Return a sentence for each schema that the registry has refused, and one for the fields that it ignores."""
        with self._lock:
            notes, names = list(self._subjects.notes), ", ".join(self._without_effect)
        if len(notes) > _MOST_NAMED:
            notes[_MOST_NAMED:] = [f"the schema registry has {len(notes) - _MOST_NAMED} more notes of these kinds"]
        return notes + ([f"the schema registry accepts these fields, without effect: {names:.600}"] if names else [])

    def _route(self, request: list[str], given: _RequestData) -> Any:
        subjects = self._subjects
        match request:
            case [method, "subjects", subject, *rest]:
                return self._of_subject([method, *rest], subject, given)
            case ["GET", "subjects"]:
                live = (
                    {version.subject for version in subjects.all()}
                    if (only_deleted := given.flag("deletedOnly"))
                    else set()
                )
                given.with_deleted |= only_deleted
                return given.page(sorted({version.subject for version in self._listed(given)} - live))
            case ["GET", "schemas"]:
                versions = self._listed(given)
                latest = {version.subject: version for version in versions}.values()
                return given.page(map(given.of_version, latest if given.flag("latestOnly") else versions))
            case ["GET", "schemas", "types"]:
                return list(Format)
            case ["GET", "schemas", "ids" | "guids", key, *rest]:
                return self._of_schema(rest, self.schema(key), given)
            case ["POST", "compatibility", "subjects", subject, "versions", *number] if len(number) <= 1:
                earlier = subjects.versions(subject)
                if number:
                    earlier = earlier[-1:] if number[0] in LATEST else [subjects.version(subject, number[0])]
                messages = subjects.objections(subject, self._entry_of(given), earlier)
                return {"is_compatible": not messages, "messages": messages}
            case ["GET" | "PUT" | "DELETE" as method, "config", *scope] if len(scope) <= 1:
                name = "compatibility" if method == "PUT" else "compatibilityLevel"
                return {name: _of_setting(method, subjects.level, "".join(scope), given.take(name), given)}
            case ["GET" | "PUT" | "DELETE" as method, "mode", *scope] if len(scope) <= 1:
                return {"mode": _of_setting(method, subjects.mode, "".join(scope), given.take("mode"), given)}
            case ["GET", "contexts"]:
                named = {
                    version.subject.split(":")[1] for version in subjects.all() if version.subject.startswith(":.")
                }
                return given.page(sorted({".", *named}))
            case ["GET", "associations", *_]:  # serializers ask for these first, and there are none to filter
                given.unused.clear()
                return []
            case ["GET", "v1", "metadata", "id"]:
                return {"scope": {"path": [], "clusters": {"schema-registry-cluster": "fencepost"}}}
            case ["GET" | "POST"]:
                return {}
        raise _UnknownRequestError

    def _of_subject(self, request: list[str], subject: str, given: _RequestData) -> Any:
        subjects, with_deleted = self._subjects, given.with_deleted
        match request:
            case ["POST", "versions"]:
                return given.of_version(subjects.register(subject, self._entry_of(given)))
            case ["POST"]:
                subjects.existing(subject, with_deleted)
                if (registered := subjects.find(subject, self._entry_of(given), with_deleted)) is None:
                    raise RegistryError(Code.NO_SCHEMA, "the subject lacks this schema")
                return given.of_version(registered)
            case ["GET", "versions"] if given.flag("deletedOnly"):
                return given.page(version.number for version in subjects.existing(subject, True) if version.is_deleted)
            case ["GET", "versions"]:
                return given.page(version.number for version in subjects.existing(subject, with_deleted))
            case ["GET", "versions", number]:
                return given.of_version(subjects.version(subject, number, with_deleted))
            case ["GET", "versions", number, "schema"]:
                return given.of_version(subjects.version(subject, number, with_deleted))["schema"]
            case ["GET", "versions", number, "referencedby"]:
                return given.page(
                    referrer.entry.id for referrer in subjects.referrers(subjects.version(subject, number, True))
                )
            case ["DELETE"]:
                return subjects.delete(subject, None, given.flag("permanent"))
            case ["DELETE", "versions", number]:
                return subjects.delete(subject, number, given.flag("permanent"))[0]
        raise _UnknownRequestError

    def _of_schema(self, rest: list[str], entry: RegisteredSchema, given: _RequestData) -> Any:
        if not (uses := [version for version in self._subjects.all(with_deleted=True) if version.entry is entry]):
            raise RegistryError(Code.NO_SCHEMA, "the schema was deleted permanently")
        uses = [use for use in uses if given.with_deleted or not use.is_deleted]
        match rest:
            case []:
                return given.of_entry(entry)
            case ["schema"]:
                return given.of_entry(entry)["schema"]
            case ["subjects"]:
                return given.page(dict.fromkeys(use.subject for use in uses))
            case ["versions"]:
                return given.page({"subject": use.subject, "version": use.number} for use in uses)
            case ["ids"]:
                return [{"context": ".", "id": entry.id}]
        raise _UnknownRequestError

    def _listed(self, given: _RequestData) -> list[Version]:
        prefix = str(given.take("subjectPrefix", "")).removeprefix(":*:")  # that stands for any context
        return [version for version in self._subjects.all(given.with_deleted) if version.subject.startswith(prefix)]

    def _entry_of(self, given: _RequestData) -> RegisteredSchema:
        try:
            listed = given.take("references", ())
            references = tuple(
                SchemaReference(str(reference["name"]), str(reference["subject"]), int(reference["version"]))
                for reference in listed
            )
            kind, text = Format(given.take("schemaType", Format.AVRO)), str.strip(given.take("schema"))
        except ArithmeticError, KeyError, TypeError, ValueError:
            raise PayloadError("the body needs schema, and may have schemaType and references") from None
        return self._subjects.entry_of(kind, text, references)


def _of_setting(method: str, setting: RegistrySetting, subject: str, value: object, given: _RequestData) -> str:
    """Set, read or delete a subject's compatibility level or mode, and return it."""
    may_inherit = given.flag("defaultToGlobal") or subject == GLOBAL or method == "PUT"
    if not may_inherit and subject not in setting.own:
        raise RegistryError(setting.missing if method == "GET" else Code.NO_SUBJECT, "the subject has no such setting")
    if method == "PUT" and value is not None:
        if str(value).upper() not in setting.values:
            raise RegistryError(setting.invalid, f"the value must be one of {', '.join(setting.values)}")
        setting.own[subject] = str(value).upper()
    effective = setting.of(subject)
    if method == "DELETE":
        setting.own.pop(subject, None)
    return effective
