"""Warns of producers that are never polled, so that their queues only grow. No run is long enough to fill one."""

from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.processes.probe.call_sites import QUEUE_GROWS, QUEUE_SERVED

#: The programs' clock is known only roughly, and a flush may follow SIGTERM at once.
_BEFORE_STOP_US = 50_000


def growing_queue_notes(run_record: LiveClusterRecord) -> list[str]:
    """Return a note for each producer that a service had never polled when it was stopped."""
    if not run_record.processes.was_stopped:
        return []
    last_acts = {
        (site.topic, site.place): site.act
        for site in run_record.processes.call_sites
        if site.act in (QUEUE_GROWS, QUEUE_SERVED)
        and site.time_us < (run_record.processes.ended_us or 0) - _BEFORE_STOP_US
    }
    return [
        Note.of(
            NoteKind.GROWING_QUEUE,
            topic,
            f"the producer for {topic}{f' ({line})' if line else ''} was never polled, so its queue only grows, "
            "until produce() raises BufferError; call poll(0) after produce()",
        )
        for (topic, line), act in last_acts.items()
        if act == QUEUE_GROWS
    ]
