"""The output of a run without faults, which `--expect baseline` and `--expect final` demand of the other runs."""

from collections import Counter

from fencepost.checkers.kafka.application.baseline import IDS, by_key
from fencepost.checkers.kafka.application.facts import Facts
from fencepost.checkers.kafka.application.rules import KEY_ORDER
from fencepost.harness.application.course import Course, Outputs
from fencepost.harness.wire.execution import WireExecution


def outputs_of(execution: WireExecution, course: Course) -> Outputs:
    """Return the committed records of the pipelines' outputs, from the logs of a finished run."""
    outputs: Outputs = {topic: [] for _, sinks in Facts(course.pipelines).topics for topic in sinks}
    logs = {event.key or "": event.value for event in execution.recorder.events if event.f == "app-log"}
    for partition, log in sorted(logs.items()):
        if (topic := partition.rpartition("-")[0]) in outputs:
            outputs[topic] += [
                (record.key, record.value)
                for name, _, state in log["batches"]
                if state == "committed"
                for record in execution.records_of(name)
            ]
    if course.output_ids is not None:
        outputs[IDS] = [(name.encode(errors="replace"), None) for name in sorted(course.output_ids)]
    return outputs


def disagreement(course: Course, one: Outputs, other: Outputs) -> str | None:
    """Return why the outputs of two runs without faults cannot serve as a baseline, or None if they agree."""
    for topic, records in one.items():
        others = other.get(topic, [])
        if dict(records) != dict(others) if course.expect == "final" else Counter(records) != Counter(others):
            return (
                f"two runs without faults wrote different records to {topic}, so there is no baseline; take times "
                "and random values out of the output, or use --expect each or --verify"
            )
        is_ordered = course.expect != "final" and not Facts(allow=course.allow).allows(KEY_ORDER, topic)
        if is_ordered and {**by_key(records), None: []} != {**by_key(others), None: []}:
            return (
                f"two runs without faults wrote the records of one key to {topic} in different orders, so there is "
                f"no baseline; if any order is right, use --allow reordering:{topic}"
            )
    return None
