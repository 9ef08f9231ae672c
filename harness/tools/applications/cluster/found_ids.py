"""Matches an output record to its input if it has no id where `--key` looks, as when a dead letter wraps it.

Each generated input has unique values, so an output that contains them gets the id of that input. If the user has said
where a topic has its ids, only dead letters are searched: any other output with a wrong id stays wrong.
"""

from fencepost.harness.tools.applications.cluster.dumper import TopicDumper
from fencepost.harness.tools.applications.deployment.run_records import FoundIds, LiveClusterRecord, UnusualRecord
from fencepost.harness.tools.applications.effects.items import Item
from fencepost.harness.tools.applications.effects.reading import record_item
from fencepost.harness.tools.applications.effects.traces import Traces
from fencepost.harness.wire.contents import ContentSpec
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import AppRecords


def found_ids(execution: WireExecution, run_record: LiveClusterRecord) -> FoundIds:
    """Return the ids of the records that can be matched with an input only by their content."""
    expected = run_record.expected
    if expected.needs_baseline or not (expected.pipelines and run_record.setup.feeds):
        return FoundIds()
    spec = execution.wire_spec.contents or ContentSpec()
    unnamed = {topic for topic in expected.topics if expected.key == "key" and topic not in expected.topic_keys}
    declared = _declared_ids(execution, run_record, spec)
    # Keys that repeat are no ids. But a command prints the user's own ids, so those must stay.
    can_renumber = unnamed.issuperset(expected.topics) and not (
        expected.input_ids or expected.output_ids or run_record.fed.requests
    )
    is_renumbered = can_renumber and len(set(declared.values()) - {None}) < len(declared)
    if is_renumbered:
        declared = dict(zip(declared, spec.hashes_of_texts(map(str, declared)), strict=True))
    known = {*declared.values(), *spec.hashes_of_texts(run_record.checks.input_ids or ())} - {None}
    searched = unnamed.union(*expected.dead_letters.values())
    batches = [
        event
        for event in execution.recorder.events
        if isinstance(event, AppRecords) and topic_of(event.key or "") in searched and not known.issuperset(event.ids)
    ]
    if not batches:
        return FoundIds()

    topics = TopicDumper(execution, run_record.deployment, run_record.setup.first_event)
    traces = Traces(
        topics.inputs(run_record.fed), topics.dump(topics.committed(is_final=True), run_record.last_event), {}
    )

    def id_of(item: Item, old: str | None) -> str | None:
        owners = traces.owners(item)
        return old if old in known or len(owners) != 1 else declared.get(min(owners)) or old

    by_batch = {
        event.batch: [id_of(item, old) for (_, item), old in zip(topics.batches[event.batch], event.ids, strict=True)]
        for event in batches
        if event.batch in topics.batches
    }
    mutated_input = run_record.script.unusual or UnusualRecord("")
    old_ids = spec.hashes(spec.ids_of(mutated_input.droppable, mutated_input.topic, execution.schemas).found)
    items = (record_item(record, mutated_input.topic, execution.schemas) for record in mutated_input.droppable)
    return FoundIds(by_batch, list(map(id_of, items, old_ids, strict=False)) if mutated_input.topic in searched else ())


def _declared_ids(execution: WireExecution, run_record: LiveClusterRecord, spec: ContentSpec) -> dict[int, str | None]:
    """Return the hashed id of each input: of a record by `--key`, and of an HTTP request by its feed's `id`."""
    ids = {sent.number: spec.hashes_of_texts([sent.id])[0] for sent in run_record.fed.requests}
    for number, topic, record in run_record.fed.records:
        [ids[number]] = spec.hashes(spec.ids_of([record], topic, execution.schemas).found)
    return ids
