"""What the controller stores about clients: ACLs, quotas and SCRAM credentials.

An access control entry is identified by its five fields. Each broker enforces those in its own metadata image. Quotas
and credentials are not enforced.

Not modelled: quotas per IP address, and per pair of user and client id. Kafka refuses to remove a credential that does
not exist; here the removal succeeds and changes nothing, as for a quota.

Source: AclControlManager, ClientQuotaControlManager, ScramControlManager.
"""

from typing import Any

from fencepost.model.controller.result import ApiError, Result, refused
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import (
    CLIENT_ENTITIES,
    CLUSTER_NAME,
    SCRAM_MECHANISMS,
    AccessControlEntryRecord,
    RemoveAccessControlEntryRecord,
    setting_record,
)
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminResponse

QUOTAS = ("producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate")


def is_quota_value(name: str, value: str) -> bool:
    """Return whether a quota can have this value. It is above 0, and whole if it is a byte rate."""
    digits = value if name.endswith("_byte_rate") else value.replace(".", "", 1)
    return digits.isdecimal() and 0 < float(value) <= 2**63


def client_setting(arguments: dict[str, Any]) -> tuple[str, str, str, str | None] | None:
    """Return (entity type, entity name, quota or mechanism, value) of an `alter-client`, or None if it is invalid."""
    kind, name, key = arguments["resource_type"], arguments["resource_name"], arguments["key"]
    value = None if arguments["value"] is None else str(arguments["value"])
    is_credential = kind == "user" and name != "" and key in SCRAM_MECHANISMS
    is_quota = kind in CLIENT_ENTITIES and key in QUOTAS and (value is None or is_quota_value(key, value))
    return (kind, name, key, value) if is_credential or is_quota else None


class ClientControl:
    """Sets and removes quotas and credentials."""

    def __init__(self, image: MetadataImage) -> None:
        self._image = image

    def alter(self, arguments: dict[str, Any]) -> Result:
        """Handle alter-client; an unchanged setting needs no record."""
        setting = client_setting(arguments)
        if setting is None:
            return refused(errors.INVALID_REQUEST)
        is_new = self._image.config(*setting[:3]) != setting[3]
        return Result([setting_record(*setting)] if is_new else [], AdminResponse(None))


class AclControl:
    """Adds and removes entries; both are idempotent."""

    def __init__(self, image: MetadataImage) -> None:
        self._image = image

    def is_resource(self, resource_type: str, resource_name: str) -> bool:
        """Return whether the resource is valid: it has a name, and a cluster has the fixed one (AclApis)."""
        return bool(resource_name) and (resource_type != "cluster" or resource_name == CLUSTER_NAME)

    def exists(self, entry: tuple[str, ...]) -> bool:
        return tuple(entry) in self._image.acls

    def create(self, arguments: dict[str, Any]) -> Result:
        """Handle create-acl; an existing entry needs no record. Raises ApiError INVALID_REQUEST."""
        if not self.is_resource(arguments["resource_type"], arguments["resource_name"]):
            raise ApiError(errors.INVALID_REQUEST)
        entry = AccessControlEntryRecord(*(arguments[name] for name in AccessControlEntryRecord._fields))
        exists = self.exists(entry)
        return Result([] if exists else [entry], AdminResponse(None, {"created": not exists}))

    def delete(self, arguments: dict[str, Any]) -> Result:
        """Handle delete-acl; a missing entry needs no record."""
        entry = RemoveAccessControlEntryRecord(*(arguments[name] for name in AccessControlEntryRecord._fields))
        exists = self.exists(entry)
        return Result([entry] if exists else [], AdminResponse(None, {"deleted": exists}))
