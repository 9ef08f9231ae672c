"""Reads the records of a finished run, of which its history has only hashes: its outputs, and a violation's keys.

The history stores no record, so that it can be shared. The bytes are still in the `execution`, the simulated cluster
that served the run. They are needed to compare two runs without faults, which must agree to serve as a baseline for
the others, and to show the user which keys a violation is about.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import chain

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.checkers.kafka.application.pipelines.baseline import by_key
from fencepost.checkers.kafka.application.pipelines.sides import IDS
from fencepost.checkers.kafka.application.rules import KEY_ORDER
from fencepost.harness.tools.applications.deployment.cluster_plan import Outputs
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.wire.contents import UNREADABLE, ContentSpec
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.payloads.ids import WHOLE_KEY
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text import flags
from fencepost.histories.vocabulary import AppProduce

NO_KEY = "(no key)"
_MAX_CHARACTERS = 60


def outputs_of(execution: WireExecution, run_record: LiveClusterRecord) -> Outputs:
    """Return the committed records of the pipelines' outputs, from the logs of a finished run."""
    outputs: Outputs = {topic: [] for pipeline in run_record.expected.pipelines for topic in pipeline.outputs}
    logs = {event.key or "": event.value for event in execution.recorder.events if event.f == "app-log"}
    for partition, log in sorted(logs.items()):
        if (topic := topic_of(partition)) in outputs:
            outputs[topic] += [
                (record.key, record.value)
                for name, _, state in log["batches"]
                if state == "committed"
                for record in execution.records_of(name)
            ]
    if run_record.checks.output_ids is not None:
        outputs[IDS] = [(name.encode(errors="replace"), None) for name in sorted(run_record.checks.output_ids)]
    return outputs


def disagreement(run_record: LiveClusterRecord, outputs: Outputs, other: Outputs) -> str | None:
    """Return why the outputs of two runs without faults cannot serve as a baseline, or None if they agree."""
    for topic, records in outputs.items():
        others = other.get(topic, [])
        is_final = run_record.expected.expect == "final"  # only the last value of each key counts
        are_same = dict(records) == dict(others) if is_final else Counter(records) == Counter(others)
        if not are_same:
            return (
                f"two runs without faults wrote different records to {topic}, so there is no baseline; take times "
                f"and random values out of the output, or use {flags.expect('each')} or {flags.VERIFY}"
            )
        is_ordered = not is_final and not ApplicationHeader(allow=run_record.expected.allow).allows(KEY_ORDER, topic)
        # Records without a key may come in any order.
        if is_ordered and {**by_key(records), None: []} != {**by_key(others), None: []}:
            return (
                f"two runs without faults wrote the records of one key to {topic} in different orders, so there is "
                f"no baseline; if any order is right, use {flags.allow('reordering', topic)}"
            )
    return None


def keys_of(execution: WireExecution, run_record: LiveClusterRecord, records: Sequence[str]) -> list[str]:
    """Return a key for each of `Violation.records` that has one. An id that is not the key follows in parentheses.

    A record is named either `BATCH#POSITION`, or by the hash of its key or id. A hash is looked up by hashing all known
    keys and ids.
    """
    contents = execution.wire_spec.contents or ContentSpec()
    shown_keys: dict[str, str] = {}
    for name in records:
        batch, _, position = name.partition("#")
        with suppress(IndexError, *UNREADABLE):
            if position:
                record = execution.records_of(batch)[int(position)]
                own_id, topic = None, _topic_of_batch(execution, batch)
                if contents.id_topics and contents.place_in(topic) != WHOLE_KEY:
                    [own_id] = contents.ids_of([record], topic, execution.schemas).found
                shown_keys[name] = _text(record.key) + ("" if own_id is None else f" (id {_text(own_id)})")
    hashes = {name for name in records if "#" not in name}
    if hashes:
        for key in _candidates(execution, run_record):
            if (name := str(contents.hashes([key])[0])) in hashes:
                shown_keys[name] = _text(key)
                hashes.remove(name)
            if not hashes:
                break
    return list(dict.fromkeys(shown_keys[name] for name in records if name in shown_keys))


def _topic_of_batch(execution: WireExecution, batch: str) -> str:
    sends = (event for event in execution.recorder.events if isinstance(event, AppProduce) and event.batch == batch)
    return next((topic_of(send.key) for send in sends), "")


def _candidates(execution: WireExecution, run_record: LiveClusterRecord) -> Iterator[bytes | None]:
    ids = chain(
        run_record.checks.input_ids or (),
        run_record.checks.output_ids or (),
        run_record.fed.accepted_ids,
        (str(sent.number) for sent in run_record.fed.requests),
    )
    yield from (record_id.encode(errors="replace") for record_id in ids)
    yield from (key for records in (run_record.plan.baseline or {}).values() for key, _ in records)
    for batch in execution.context.batches:
        with suppress(*UNREADABLE):
            yield from [record.key for record in execution.records_of(batch)]


def _text(key: bytes | None) -> str:
    text = NO_KEY if key is None else key[: 4 * _MAX_CHARACTERS].decode(errors="backslashreplace")
    return text if len(text) <= _MAX_CHARACTERS else f"{text[:_MAX_CHARACTERS]}..."
