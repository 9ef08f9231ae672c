"""When a consumer group can lose its position, and what its consumers do then.

This is a section of the output of `advise`. A row's `records` and `offsets` are true if that failure lost acknowledged
records or committed offsets.

Sources: KIP-211 (expiry of offsets), KIP-320 (detection of truncation), and the consumer's documentation of
auto.offset.reset.
"""

from fencepost.harness.spec.release_defaults import DEFAULT_RETENTION_MINUTES, RETENTION
from fencepost.harness.tools.advice.assessing.assessment import Advice
from fencepost.harness.tools.advice.results.rows import EXPIRED_RECORDS, EXPIRY
from fencepost.harness.tools.advice.retention.policies import names_of
from fencepost.harness.tools.advice.retention.units import time_words
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.text.plurals import count

_TOMBSTONES = "delete.retention.ms"
_RESETS = {
    "latest": "jumps to the end of the log and skips every record that it has not read",
    "earliest": "starts at the beginning of the log and reads every retained record again",
    "none": "fails with an error until an operator sets its offset",
    "by_duration": "starts that long before the present, so it can skip records or read them again",
}
#: librdkafka's other names.
_ALIASES = {"largest": "latest", "end": "latest", "smallest": "earliest", "beginning": "earliest", "error": "none"}


def offsets_retention_ms(advice: Advice) -> int:
    """How long the offsets of a stopped group are kept."""
    return 60_000 * int(advice.groups[0].subject.spec.properties.get(RETENTION, DEFAULT_RETENTION_MINUTES))


def retention_line(advice: Advice) -> str:
    """Say how long a consumer may be away, and how much space that takes."""
    forecast = advice.forecast
    return "; ".join(
        filter(None, (forecast.absence(offsets_retention_ms(advice)), forecast.store_outage or forecast.demand))
    )


def consumer_lines(advice: Advice, auto_offset_reset: str | None) -> list[tuple[str, str]]:
    """Return (cause, explanation) pairs, then the effect of the reset.

    auto_offset_reset: None if no file sets it.
    """
    table, offsets_ms = advice.table, offsets_retention_ms(advice)
    kept = f"{time_words(offsets_ms)} ({RETENTION}={offsets_ms // 60_000})"
    since = "it has had no members" if advice.release.version >= (2, 1) else "it has not committed them"
    lines = [("expiry", f"A group's offsets expire when {since} for {kept}.")]
    lines.append(("offsets", _of_offsets_topic(advice)))
    truncating = [name for name, row in table.items() if row.records and name != EXPIRED_RECORDS]
    of_log = f"By retention, {advice.forecast.absence(offsets_ms)}."
    if compacted := [policy for policy in advice.forecast.policies if policy.compacts and not policy.purpose]:
        first = min(compacted, key=lambda policy: policy.number(_TOMBSTONES))
        of_log += f" After {time_words(first.number(_TOMBSTONES))} it can miss tombstones of {names_of([first])}."
    if truncating:
        of_log += (
            f" A loss of records ({_from(truncating)}) truncates the log, possibly below the group's position. "
            "The Java consumer since 2.3 then continues where the logs diverge, if it can detect that."
        )
    lines.append(("log", of_log))
    given = auto_offset_reset or "latest"
    does = _RESETS.get(_ALIASES.get(given, given).partition(":")[0], "does what its client library defines")
    source = "" if auto_offset_reset else " (the default)"
    return [*lines, ("reset", f"With auto.offset.reset={given}{source}, a consumer without a valid offset {does}.")]


def _of_offsets_topic(advice: Advice) -> str:
    subject, table = advice.groups[0].subject, advice.table
    replicas = int(subject.setting("offsets.topic.replication.factor"))
    if replicas > subject.spec.shape.brokers:
        return f"{OFFSETS_TOPIC} needs {replicas} brokers and cannot be created, so no group can commit."
    has = f"{OFFSETS_TOPIC} has {'only ' if replicas < 3 else ''}{count(replicas, 'replica')}"
    losing = [name for name, row in table.items() if row.offsets and name != EXPIRY]
    if not losing:
        return f"{has}. No committed offset was lost in these runs."
    return f"{has}. A lost commit ({_from(losing)}) leaves a group with an older offset, or with none."


def _from(names: list[str]) -> str:
    """Name the first row and count the others: "disk and 2 other rows"."""
    return names[0] + (f" and {count(len(names) - 1, 'other row')}" if len(names) > 1 else "")
