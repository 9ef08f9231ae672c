"""Which setting permits the loss of an acknowledged record, as a history's header tells the settings."""

from typing import Any


def permitting(header: dict[str, Any], acks: int) -> str | None:
    """The setting, as `name=value`; None where none does. acks: of the produce that was acknowledged."""
    if acks >= 0:
        return f"acks={acks}"
    settings = {**(header.get("properties") or {}), **(header.get("topic_config") or {})}
    for name, weak in (("unclean.leader.election.enable", "true"), ("min.insync.replicas", "1")):
        if str(settings.get(name, "")).lower() == weak:
            return f"{name}={weak}"
    return None
