"""Finds the setting in a history's header that permits the loss of an acknowledged record."""

from typing import Any


def setting_that_permits_loss(header: dict[str, Any], acks: int) -> str | None:
    """Return the setting as `name=value`, or None if there is none. acks: that of the lost record's write."""
    if acks >= 0:
        return f"acks={acks}"
    settings = {**(header.get("properties") or {}), **(header.get("topic_config") or {})}
    for name, weak in (("unclean.leader.election.enable", "true"), ("min.insync.replicas", "1")):
        if str(settings.get(name, "")).lower() == weak:
            return f"{name}={weak}"
    return None
