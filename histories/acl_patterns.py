"""The resource of an ACL, as one name: a literal one, `*` for all, or a prefix with `PREFIXED` after it (KIP-290)."""

PREFIXED = " (prefixed)"


def covers(pattern: str, name: str) -> bool:
    """Return whether an ACL for `pattern` applies to the resource with this name."""
    return name.startswith(pattern.removesuffix(PREFIXED)) if pattern.endswith(PREFIXED) else pattern in (name, "*")
