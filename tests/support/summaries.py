"""The `because` lines of a violation, for tests that check their wording."""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.analysis.causes import Causes
from fencepost.histories.event import Event


def because(
    header: dict[str, Any], events: Sequence[Event], time_us: int, node: int | None, key: str | None,
    indexes: Sequence[int],
) -> list[str]:
    return [cause.words for cause in Causes(header, events).summary(time_us, node, key, indexes)]
