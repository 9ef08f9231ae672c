"""The content of the built-in schema registry, and the rules by which Confluent's registry changes it.

A *subject* is a name with a series of versions of a schema. A deleted version stays until it is deleted permanently.
"""

import hashlib
import uuid
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import IntEnum
from typing import NamedTuple

from fencepost.harness.wire.payloads.coding import normalized
from fencepost.harness.wire.payloads.schemas import Format, PayloadError, PayloadSchema

MOST_VERSIONS = 10_000
_LARGEST_ID = 2**31 - 1
_LEVELS = ("BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE")
_MODES = ("READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT")
#: Stands for a subject in a setting of the whole registry.
GLOBAL = ""
LATEST = ("latest", "-1")


class Code(IntEnum):
    """The error codes of Confluent's schema registry (Errors.java). Each begins with the HTTP status."""

    NO_SUBJECT = 40401
    NO_VERSION = 40402
    NO_SCHEMA = 40403
    SUBJECT_DELETED = 40404
    SUBJECT_NOT_DELETED = 40405
    VERSION_DELETED = 40406
    VERSION_NOT_DELETED = 40407
    NO_LEVEL = 40408
    NO_MODE = 40409
    INCOMPATIBLE = 409
    INVALID_SCHEMA = 42201
    INVALID_VERSION = 42202
    INVALID_LEVEL = 42203
    INVALID_MODE = 42204
    NOT_PERMITTED = 42205
    IS_REFERENCED = 42206


class RegistryError(PayloadError):
    """An error response of the schema registry's API."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code, self.status = code, int(str(code)[:3])


class SchemaReference(NamedTuple):
    """A reference from one schema to a version of another, with the name by which it is imported."""

    name: str
    subject: str
    version: int


@dataclass(frozen=True, slots=True)
class RegisteredSchema:
    """A schema of the registry.

    guid: follows from its content. So does its id, and the bytes of a record are the same in every run.
    canonical: is equal for all spellings of it.
    doubt: why one of our libraries cannot read it, or nothing. It may still serve its clients.
    """

    schema: PayloadSchema
    references: tuple[SchemaReference, ...]
    guid: uuid.UUID
    canonical: str
    doubt: str

    @property
    def id(self) -> int:
        return 1 + self.guid.int % _LARGEST_ID


@dataclass(slots=True, eq=False)
class Version:
    """One version of a subject in the schema registry."""

    subject: str
    number: int
    entry: RegisteredSchema
    is_deleted: bool = False


class RegistrySetting:
    """A setting of the schema registry that each subject can override: the compatibility level or the mode.

    values: the possible ones, with the default first.
    own: the value of each subject that has one, and that of `GLOBAL`.
    """

    def __init__(self, values: Sequence[str], invalid: Code, missing: Code) -> None:
        self.values, self.invalid, self.missing = values, invalid, missing
        self.own: dict[str, str] = {}

    def of(self, subject: str) -> str:
        """Return the subject's own value of this setting, or else the global one, or else the default."""
        return self.own.get(subject) or self.own.get(GLOBAL) or self.values[0]


class Subjects:
    """The subjects and schemas of the built-in registry. Its methods raise RegistryError.

    notes: a sentence for each schema that it has refused, or has taken without a check.
    """

    def __init__(self) -> None:
        self.level = RegistrySetting(_LEVELS, Code.INVALID_LEVEL, Code.NO_LEVEL)
        self.mode = RegistrySetting(_MODES, Code.INVALID_MODE, Code.NO_MODE)
        self.notes: dict[str, None] = {}
        #: By id, and by GUID. It forgets none, because records may still name them.
        self.entries: dict[str, RegisteredSchema] = {}
        self._versions: dict[str, list[Version]] = {}
        self._registered = 0

    def all(self, with_deleted: bool = False) -> list[Version]:
        """Return the versions of all subjects."""
        return [version for subject in sorted(self._versions) for version in self.versions(subject, with_deleted)]

    def versions(self, subject: str, with_deleted: bool = False) -> list[Version]:
        """Return the versions of a subject, which need not exist."""
        return [version for version in self._versions.get(subject, ()) if with_deleted or not version.is_deleted]

    def existing(self, subject: str, with_deleted: bool = False) -> list[Version]:
        """Return the versions of a subject, which must have one."""
        if not (versions := self.versions(subject, with_deleted)):
            raise RegistryError(Code.NO_SUBJECT, f"the registry has no subject {subject!r:.100}")
        return versions

    def version(self, subject: str, number: str, with_deleted: bool = False) -> Version:
        """Return the version with this number, or the latest."""
        if number in LATEST:
            return (self.versions(subject) or self.existing(subject, with_deleted))[-1]
        if not number.lstrip("0").isdecimal():
            raise RegistryError(Code.INVALID_VERSION, "a version is a number from 1, or latest")
        for version in self.existing(subject, with_deleted):
            if str(version.number) == number:
                return version
        raise RegistryError(Code.NO_VERSION, f"the subject has no version {number!r:.20}")

    def find(self, subject: str, entry: RegisteredSchema, with_deleted: bool = False) -> Version | None:
        """Return the version of a subject that has this schema, or None."""
        versions = reversed(self.versions(subject, with_deleted))
        return next((version for version in versions if version.entry.canonical == entry.canonical), None)

    def referrers(self, version: Version) -> list[Version]:
        """Return the versions that have a reference to this one."""
        subject_and_number = version.subject, version.number
        return [
            referrer
            for referrer in self.all()
            if any((to.subject, to.version) == subject_and_number for to in referrer.entry.references)
        ]

    def entry_of(self, kind: Format, text: str, references: tuple[SchemaReference, ...]) -> RegisteredSchema:
        """Return a schema with its id, without registering it."""
        used = {
            reference.name: self.version(reference.subject, str(reference.version)).entry for reference in references
        }
        schema = PayloadSchema(kind, text, tuple((name, referenced.schema) for name, referenced in used.items()))
        doubt = canonical = ""
        try:
            text = normalized(schema).text
        except PayloadError as error:
            doubt = str(error)
        if kind is Format.AVRO:
            from fencepost.harness.wire.payloads import avro_evolution

            try:
                canonical = avro_evolution.canonical(schema)
            except PayloadError as error:
                if doubt:  # two libraries agree
                    raise RegistryError(Code.INVALID_SCHEMA, doubt) from None
                doubt = str(error)
        if doubt and kind is Format.JSON:
            raise RegistryError(Code.INVALID_SCHEMA, "the schema is not JSON")
        content = ascii([kind.value, text, sorted((name, referenced.id) for name, referenced in used.items())])
        guid = uuid.UUID(bytes=hashlib.sha256(content.encode()).digest()[:16])
        return self.entries.get(str(guid)) or RegisteredSchema(schema, references, guid, canonical or str(guid), doubt)

    def register(self, subject: str, entry: RegisteredSchema) -> Version:
        """Register a schema under a subject unless it is there, and return its version. It must be compatible."""
        if known := self.find(subject, entry):
            return known
        self.require_writable(subject)
        if self.mode.of(subject) != "IMPORT" and (why := self.objections(subject, entry, self.versions(subject))):
            self.notes[f"the schema registry refused a schema of {subject:.100} with status 409: {why[0]}"] = None
            raise RegistryError(Code.INCOMPATIBLE, f"the schema is incompatible with {subject:.100}: {why[0]}")
        if self._registered >= MOST_VERSIONS:
            raise RegistryError(Code.NOT_PERMITTED, f"the registry holds at most {MOST_VERSIONS:,} versions")
        if self.entries.setdefault(str(entry.id), entry) != entry:
            raise RegistryError(Code.NOT_PERMITTED, "another schema has the same hash; change this one a little")
        if entry.doubt:
            self.notes[f"the schema registry took a schema of {subject:.100}, although {entry.doubt}"] = None
        self.entries[str(entry.guid)] = entry
        self._registered += 1
        versions = self._versions.setdefault(subject, [])
        versions.append(Version(subject, versions[-1].number + 1 if versions else 1, entry))
        return versions[-1]

    def objections(self, subject: str, entry: RegisteredSchema, earlier: Sequence[Version]) -> list[str]:
        """Return why the subject's level forbids a schema after these versions (CompatibilityChecker.java)."""
        if (level := self.level.of(subject)) == "NONE":
            return []
        reasons = []
        for old in reversed(earlier if level.endswith("TRANSITIVE") else earlier[-1:]):
            pairs = {"BACKWARD": (entry.schema, old.entry.schema), "FORWARD": (old.entry.schema, entry.schema)}
            for direction, (reader, writer) in pairs.items():
                if level.startswith((direction, "FULL")) and (why := self._why_unreadable(subject, reader, writer)):
                    reasons.append(f"it is not {direction} compatible with version {old.number} ({why})")
        return reasons

    def _why_unreadable(self, subject: str, reader: PayloadSchema, writer: PayloadSchema) -> str | None:
        if reader.format is not writer.format:
            return "it has another schema type"
        if reader.format is Format.AVRO:
            from fencepost.harness.wire.payloads import avro_evolution

            with suppress(PayloadError):
                return avro_evolution.why_unreadable(reader, writer)
        if reader != writer:
            unchecked = f"the schema registry did not check the compatibility of a new version of {subject:.100}"
            self.notes[f"{unchecked}; a real one may refuse it"] = None
        return None

    def delete(self, subject: str, number: str | None, is_permanent: bool) -> list[int]:
        """Delete a version or, with None, all of a subject. Return their numbers."""
        self.require_writable(subject)
        if number is None:
            versions, too_early, again = self.existing(subject, True), Code.SUBJECT_NOT_DELETED, Code.SUBJECT_DELETED
        else:
            versions = [self.version(subject, number, with_deleted=True)]
            too_early, again = Code.VERSION_NOT_DELETED, Code.VERSION_DELETED
        live = [version for version in versions if not version.is_deleted]
        if is_permanent and live:
            raise RegistryError(too_early, "delete it without permanent=true first")
        if not is_permanent and not live:
            raise RegistryError(again, "it is deleted already")
        if any(map(self.referrers, versions)):
            raise RegistryError(Code.IS_REFERENCED, "another schema refers to it")
        for version in versions:
            version.is_deleted = True
            if is_permanent:
                self._versions[subject].remove(version)
        if not self.versions(subject):
            self.level.own.pop(subject, None)
            self.mode.own.pop(subject, None)
        return [version.number for version in live or versions]

    def require_writable(self, subject: str) -> None:
        """Raise RegistryError if the subject is in read-only mode."""
        if self.mode.of(subject).startswith("READONLY") or self.mode.of(GLOBAL) == "READONLY_OVERRIDE":
            raise RegistryError(Code.NOT_PERMITTED, "the subject is in read-only mode")
