"""Validates and checks the ACLs of znodes (PrepRequestProcessor, ZooKeeperServer)."""

from fencepost.model.protocol.zookeeper import ADMIN, OPEN_ACL, READ, Acl, Acls, Identity

WORLD = "world"
ANYONE = "anyone"
#: The authentication schemes. A `digest` id is "user:hash".
SCHEMES = ("digest", "sasl")


def fix_up_acls(acls: Acls, identities: tuple[Identity, ...]) -> Acls | None:
    """Return the ACL to store, with `auth` replaced by the creator's identities. Return None if it is invalid."""
    if acls is OPEN_ACL:
        return acls
    fixed: list[Acl] = []
    for acl in dict.fromkeys(acls):
        if acl.scheme == WORLD and acl.id == ANYONE:
            fixed.append(acl)
        elif acl.scheme == "auth":
            own = [Acl(acl.permissions, scheme, id_) for scheme, id_ in identities if scheme in SCHEMES]
            if not own:
                return None
            fixed += own
        elif acl.scheme in SCHEMES and _is_valid_id(acl):
            fixed.append(acl)
        else:
            return None
    return tuple(fixed) or None


def is_allowed(acls: Acls, permission: int, identities: tuple[Identity, ...]) -> bool:
    """Return whether a client with these identities has the permission. An empty ACL allows everything."""
    if acls is OPEN_ACL:
        return True
    for permissions, scheme, id_ in acls:
        if permissions & permission and ((scheme == WORLD and id_ == ANYONE) or (scheme, id_) in identities):
            return True
    return not acls


def visible_acls(acls: Acls, identities: tuple[Identity, ...]) -> Acls | None:
    """Return the ACL as a client may see it, or None if it may not. Without ADMIN, password hashes are hidden."""
    if not is_allowed(acls, READ | ADMIN, identities):
        return None
    if is_allowed(acls, ADMIN, identities):
        return acls
    return tuple(acl._replace(id=f"{acl.id.partition(':')[0]}:x") if acl.scheme == "digest" else acl for acl in acls)


def _is_valid_id(acl: Acl) -> bool:
    return bool(acl.id) and (acl.scheme != "digest" or acl.id.count(":") == 1)
