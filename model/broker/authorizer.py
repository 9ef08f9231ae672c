"""Authorisation with the ACLs in the broker's metadata image (StandardAuthorizer, KIP-801).

A matching DENY wins over any ALLOW. An allowed READ, WRITE, DELETE or ALTER implies DESCRIBE. A resource without ACLs
is open only with allow.everyone.if.no.acl.found. Super users are always allowed.

Not modelled: hosts and prefixed patterns.
"""

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage

_IMPLY_DESCRIBE = ("READ", "WRITE", "DELETE", "ALTER", "DESCRIBE", "ALL")


class Authorizer:
    """Authorises requests. Without authorizer.class.name, everything is allowed."""

    def __init__(self, node: Node, config: KafkaConfig, image: MetadataImage) -> None:
        self._node = node
        self._image = image
        self._enabled = bool(config.authorizer_class_name)
        self._open_without_acl = config.allow_everyone_if_no_acl_found
        self._super_users = config.super_user_names

    def authorise(self, principal: str, operation: str, resource_type: str, resource_name: str) -> bool:
        """Return whether the operation is allowed. The decision is recorded if the resource has an ACL."""
        if not self._enabled or principal in self._super_users:
            return True
        if not self._image.acls:
            return self._open_without_acl
        allowed = self.is_allowed(principal, operation, resource_type, resource_name)
        if self._matching(resource_type, resource_name):
            value = {"principal": principal, "operation": operation, "allowed": allowed,
                     "metadata_offset": self._image.acls_offset(resource_type, resource_name)}
            self._node.observe("authorised", key=f"{resource_type}:{resource_name}", value=value)
        return allowed

    def is_allowed(self, principal: str, operation: str, resource_type: str, resource_name: str) -> bool:
        """Return the decision of the ACLs, ignoring super users."""
        entries = self._matching(resource_type, resource_name)
        if not entries:
            return self._open_without_acl
        mine = [acl for acl in entries if acl[0] in (principal, "User:*")]
        if any(acl[2] == "DENY" and acl[1] in (operation, "ALL") for acl in mine):
            return False
        wanted = _IMPLY_DESCRIBE if operation == "DESCRIBE" else (operation, "ALL")
        return any(acl[2] == "ALLOW" and acl[1] in wanted for acl in mine)

    def _matching(self, resource_type: str, resource_name: str) -> list[tuple[str, str, str, str, str]]:
        return [acl for acl in self._image.acls if acl[3] == resource_type and acl[4] in (resource_name, "*")]
