"""Authorisation with the ACLs in the broker's metadata image (StandardAuthorizer, KIP-801).

A matching DENY wins over any ALLOW. An allowed READ, WRITE, DELETE or ALTER implies DESCRIBE. A resource without ACLs
is open only with allow.everyone.if.no.acl.found. Super users are always allowed.

Not modelled: hosts.
"""

from fencepost.histories.acls import PREFIXED, allowing, covers
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage

#: Real clients can name any number of resources.
_MOST_DECISIONS = 4096


class Authorizer:
    """Authorises requests. Without authorizer.class.name, everything is allowed."""

    def __init__(self, node: Node, config: KafkaConfig, image: MetadataImage) -> None:
        self._node = node
        self._image = image
        self._enabled = bool(config.authorizer_class_name)
        self._open_without_acl = config.allow_everyone_if_no_acl_found
        self._super_users = config.super_user_names
        #: The decisions for `_acls`, which are the image's ACLs at `_version`. None: the resource has no ACL.
        self._decisions: dict[tuple[str, str, str, str], bool | None] = {}
        self._acls = dict(image.acls)
        self._version = image.version

    def authorise(self, principal: str, operation: str, resource_type: str, resource_name: str) -> bool:
        """Return whether the operation is allowed. The decision is recorded if the resource has an ACL."""
        if not self._enabled or principal in self._super_users:
            return True
        image, question = self._image, (principal, operation, resource_type, resource_name)
        if self._version != image.version:
            self._version = image.version
            if self._acls != image.acls:
                self._acls, self._decisions = dict(image.acls), {}
        if question not in self._decisions:
            if len(self._decisions) >= _MOST_DECISIONS:
                self._decisions.clear()
            entries = [acl for acl in image.acls if acl[3] == question[2] and covers(acl[4], question[3])]
            self._decisions[question] = self.is_allowed(principal, operation, entries) if entries else None
        allowed = self._decisions[question]
        if allowed is None:
            return self._open_without_acl
        value = {
            "principal": principal,
            "operation": operation,
            "allowed": allowed,
            "metadata_offset": image.acls_offset(resource_type, resource_name),
        }
        self._node.observe("authorised", f"{resource_type}:{resource_name}", value)
        return allowed

    def may_write_some_topic(self, principal: str) -> bool:
        """Return whether the principal may write to a topic that exists, or to one with a prefix that has an ACL."""
        prefixes = sorted(acl[4] for acl in self._image.acls if acl[3] == "topic" and acl[4].endswith(PREFIXED))
        names = (*self._image.topics, *(prefix.removesuffix(PREFIXED) for prefix in prefixes))
        return any(self.authorise(principal, "WRITE", "topic", name) for name in names)

    def is_allowed(self, principal: str, operation: str, entries: list[tuple[str, str, str, str, str]]) -> bool:
        """Return the decision of a resource's ACLs: one of them must allow the operation, and none may deny it."""
        wanted = allowing(operation)
        allowed = False
        for holder, granted, permission, _, _ in entries:
            if holder in (principal, "User:*"):
                if permission == "DENY" and granted in (operation, "ALL"):
                    return False
                allowed = allowed or (permission == "ALLOW" and granted in wanted)
        return allowed
