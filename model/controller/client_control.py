"""Quotas and SCRAM credentials (ClientQuotaControlManager, ScramControlManager). They are stored but not enforced.

Not modelled: quotas per IP address, and per pair of user and client id. Kafka refuses to remove a credential that does
not exist; here the removal succeeds and changes nothing, as for a quota.
"""

from typing import Any

from fencepost.model.controller.result import Result, refused
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import CLIENT_ENTITIES, SCRAM_MECHANISMS, setting_record
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminResponse

QUOTAS = ("producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate")


def client_setting(arguments: dict[str, Any]) -> tuple[str, str, str, str | None] | None:
    """Return (entity type, entity name, quota or mechanism, value) of an `alter-client`, or None if it is invalid."""
    kind, name, key = arguments["resource_type"], arguments["resource_name"], arguments["key"]
    value = None if arguments["value"] is None else str(arguments["value"])
    is_credential = kind == "user" and name != "" and key in SCRAM_MECHANISMS
    is_quota = kind in CLIENT_ENTITIES and key in QUOTAS and (value is None or (value.isdecimal() and int(value) > 0))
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
