"""Turns the course of a run into the header's `application`, which the checker reads as its `Facts`."""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.core.gaps import Gap
from fencepost.harness.application.course import OWN_CLIENT_ID, Course
from fencepost.harness.wire.contents import ContentSpec
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind


def running_facts(execution: WireExecution, course: Course, healed_us: list[int]) -> dict[str, Any]:
    """Return what is known while the application runs. healed_us: the times at which the user ended all faults."""
    return {
        "pipelines": course.pipelines,
        "allow": course.allow,
        "expect": course.expect,
        "hosts": [host.node_id for host in execution.hosts],
        "own_client": OWN_CLIENT_ID,
        "first_event": course.first_event,
        "last_event": course.last_event,
        "healed_us": healed_us,
        "must_catch_up": course.must_catch_up,
        "is_service": course.is_service,
        "recover_within_us": course.recover_within_us,
    }


def final_header(execution: WireExecution, course: Course, gaps: Iterable[Gap]) -> dict[str, Any]:
    """Return the header of a finished run. It has keyed hashes, but no id, key or value."""
    contents, kinds = execution.wire_spec.contents or ContentSpec(), {gap.message: gap.kind.value for gap in gaps}
    ends = [one for one in execution.inputs if one.kind in (Kind.END_FAULTS, Kind.FINISH)]
    ended_us = ends[-1].time_us if ends else execution.cluster.now_us
    facts = running_facts(execution, course, [one.time_us for one in ends]) | {
        "gaps": list(kinds),
        "gap_kinds": kinds,
        "ended_us": course.ended_us or ended_us,
        "was_stopped": course.was_stopped,
        "has_failed": bool(course.failures),
        "verified": None if course.verification is None else course.verification.code,
    }
    for name, ids in (("input_ids", course.input_ids), ("output_ids", course.output_ids)):
        facts[name] = None if ids is None else contents.hashes(one.encode(errors="replace") for one in ids)
    if course.baseline is not None:
        facts["baseline"] = {
            topic: list(
                map(
                    list,
                    zip(
                        contents.hashes(key for key, _ in records),
                        contents.hashes(value for _, value in records),
                        strict=True,
                    ),
                )
            )
            for topic, records in course.baseline.items()
        }
    header = {**execution.header, "application": {name: value for name, value in facts.items() if value is not None}}
    if refused := course.refused:
        header |= {"refused_faults": sorted(refused), "scheduled_faults": header["scheduled_faults"] - len(refused)}
        header["requested_faults"] = [index for index in header.get("requested_faults", ()) if index not in refused]
    return header
