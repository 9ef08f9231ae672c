"""Builds the header of an application's history.

The checkers see only the history. So what they need from a run's plan and record is copied into its header.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.checkers.kafka.application.pipelines.sides import IDS
from fencepost.checkers.suite.requested import with_claims
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan, Outputs
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord, UnusualRecord
from fencepost.harness.tools.applications.effects.outboxes import held_inputs
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.contents import UNREADABLE, ContentSpec
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import OWN_CLIENT_ID, AppCommit, AppJoin, AppLeave, AppProduce


def running_header(
    execution: WireExecution, plan: LiveClusterPlan, first_event: int, held_ids: Sequence[str], healed_us: list[int]
) -> ApplicationHeader:
    """Return the description of the application that the checkers need, as far as it is known during the run.

    first_event, held_ids: as in `SetupRecord` and `CheckRecord`.
    healed_us: the times at which the user ended all faults. It is not copied, so the caller can add later ones.
    """
    contents = execution.wire_spec.contents or ContentSpec()
    return ApplicationHeader(
        pipelines=[pipeline.sides for pipeline in plan.expected.pipelines],
        dead_letters={name: list(topics) for name, topics in plan.expected.dead_letters.items()} or None,
        owners={str(pipeline): service.name for service in plan.deployment.services for pipeline in service.pipelines}
        or None,
        allow=list(plan.expected.allow),
        expect=plan.expected.expect,
        hosts=[host.node_id for host in execution.hosts],
        own_client=OWN_CLIENT_ID,
        first_event=first_event,
        healed_us=healed_us,
        must_catch_up=plan.must_catch_up,
        is_service=plan.deployment.runs_until_stopped,
        committing=list(plan.committing),
        reading=list(plan.reading),
        held_ids=list(filter(None, contents.hashes_of_texts(held_ids))),
        fed=plan.deployment.fed,
        services=[service.name for service in plan.deployment.instances if service.name],
        recover_within_us=plan.expected.recover_within_us,
        has_verify=plan.expected.verify is not None,
    )


def final_header(execution: WireExecution, run_record: LiveClusterRecord, gaps: Iterable[Gap]) -> Header:
    """Return the header of a finished run. Records' ids, keys and values appear in it only as salted hashes."""
    missing = execution.missing_features()
    gaps = [*(Gap(GapKind.MISSING_FEATURE, gap) for gap in missing.values()), *gaps]
    if run_record.observed is not None and run_record.plan.effects is None:
        gaps.append(Gap(GapKind.NEEDS_EFFECTS, "no two runs without faults have shown where the input must end"))
    header = Header.of(execution.header)
    header.application = _final_application_header(execution, run_record, gaps).to_data()
    header.refused_faults = sorted(run_record.faults.refused)
    header.scheduled_faults -= len(run_record.faults.refused)
    header.requested_faults = [index for index in header.requested_faults if index not in run_record.faults.refused]
    return with_claims(header)


def _final_application_header(
    execution: WireExecution, run_record: LiveClusterRecord, gaps: Iterable[Gap]
) -> ApplicationHeader:
    contents, kinds = execution.wire_spec.contents or ContentSpec(), {gap.message: gap.kind.value for gap in gaps}
    healed_us = [
        wire_input.time_us for wire_input in execution.inputs if wire_input.kind in (Kind.END_FAULTS, Kind.FINISH)
    ]
    script = run_record.script
    mutated_input = script.unusual or UnusualRecord("")
    droppable = contents.ids_of(mutated_input.droppable, mutated_input.topic, execution.schemas).found
    accepted_us = [request.answered_us for request in run_record.fed.requests if request.is_accepted]
    topics = sorted(execution.view.topics().keys() - set(INTERNAL_TOPICS))

    def hashed(ids: Iterable[str] | None) -> list[str] | None:
        return None if ids is None else list(filter(None, contents.hashes_of_texts(ids)))

    observed, effects = run_record.observed, run_record.plan.effects
    in_outboxes = held_inputs(observed, effects) if observed and effects else []
    held_ids = [*run_record.checks.held_ids, *in_outboxes]
    baseline = None
    if run_record.plan.baseline is not None:
        baseline = {topic: list(map(contents.hashes, records)) for topic, records in run_record.plan.baseline.items()}
    return replace(
        running_header(execution, run_record.plan, run_record.setup.first_event, held_ids, healed_us),
        last_event=NEVER if run_record.last_event is None else run_record.last_event,
        must_catch_up=run_record.plan.must_catch_up or run_record.services.backlog.is_demanded,
        gaps=list(kinds),
        gap_kinds=kinds,
        ended_us=run_record.processes.ended_us or (healed_us[-1] if healed_us else execution.cluster.now_us),
        was_stopped=run_record.processes.was_stopped,
        was_stalled=run_record.services.backlog.is_stalled,
        has_failed=bool(run_record.failures),
        environment_gap=run_record.environment_gap,
        exits=[list(ended) for record in run_record.processes.supervisors for ended in record.exits],
        clean_exits=[list(ended) for record in run_record.processes.supervisors for ended in record.clean_exits],
        droppable=run_record.found_ids.droppable or contents.hashes(droppable),
        found_ids=run_record.found_ids.by_batch or None,
        effects=observed.found(effects, contents).to_data() if observed and effects else None,
        compacted=list(filter(execution.view.is_compacted, topics)),
        suspects=[list(suspect) for suspect in run_record.processes.suspects],
        accepted=list(run_record.expected.accepted),
        verified=None if run_record.checks.verification is None else run_record.checks.verification.code,
        is_assertion=run_record.checks.verification is not None and run_record.checks.verification.is_assertion,
        input_ids=hashed(run_record.checks.input_ids),
        output_ids=hashed(run_record.checks.output_ids),
        accepted_ids=hashed(run_record.fed.accepted_ids) if run_record.deployment.endpoints else None,
        accepted_us=dict(zip(hashed(run_record.fed.accepted_ids) or (), accepted_us, strict=True))
        if accepted_us and run_record.checks.input_ids is None
        else None,
        unsure_ids=contents.hashes_of_texts(run_record.fed.unsure_ids),
        baseline=baseline,
        baseline_ids=_baseline_ids(execution, contents, run_record.plan.baseline) if run_record.plan.baseline else None,
        requests=[
            [request.sent_us, *contents.hashes_of_texts([request.id if request.is_accepted else None])]
            for request in sorted(run_record.fed.requests, key=lambda request: request.sent_us)
        ],
        disturbed_us=script.disturbed_us if script.unusual or script.has_spare else None,
        control=run_record.control,
        closed_us=None if run_record.processes.supervisors else _closed_groups(execution) or None,
        halted_by=script.halted_by,
        unusual_keys=contents.hashes(mutated_input.added_keys),
        batch_keys=_keys_beside_failures(execution, contents) or None,
        dead_letter=list(script.dead_letter) if script.unusual else [],
        keepers=list(script.keepers),
    )


def _closed_groups(execution: WireExecution) -> dict[str, int]:
    """Return, by consumer group, when its clients closed their last connection to the coordinator.

    A group is left out if one of these connections is still open, because its client may still be working.
    """
    closed_us = {taken.connection: taken.time_us for taken in execution.inputs if taken.kind == Kind.CLOSE}
    connections: dict[str, list[int]] = {}
    for event in execution.recorder.events:
        if isinstance(event, AppJoin | AppLeave | AppCommit):
            connections.setdefault(event.key, []).append(event.connection)
    return {
        group: max(closed_us.get(number, 0) for number in numbers)
        for group, numbers in connections.items()
        if numbers[-1] in closed_us and execution.gateway.left_open.isdisjoint(numbers)
    }


def _keys_beside_failures(execution: WireExecution, contents: ContentSpec) -> dict[str, list[str | None]]:
    """Return the hashed keys of each batch in the partitions where a write has failed.

    The history has keys only for the topics of pipelines, but a retry can reorder a key in any topic.
    """
    answers = [event for event in execution.recorder.events if isinstance(event, AppProduce) and event.type != INVOKE]
    failed = {answer.key for answer in answers if answer.type != OK and topic_of(answer.key) not in contents.id_topics}
    keys = {}
    for answer in answers:
        if answer.key in failed:
            with suppress(*UNREADABLE):
                keys[answer.batch] = contents.hashes(record.key for record in execution.records_of(answer.batch))
    return keys


def _baseline_ids(execution: WireExecution, contents: ContentSpec, baseline: Outputs) -> dict[str, list[str]]:
    """Return the hashed ids of the records that a run without faults wrote, by topic.

    Those records are kept without their headers, so an id that is in a header is left out.
    """
    ids_by_topic = {}
    for topic, pairs in baseline.items():
        ids = [key for key, _ in pairs]
        if topic != IDS:
            ids = contents.ids_of((ClientRecord(0, 0, *pair, ()) for pair in pairs), topic, execution.schemas).found
        ids_by_topic[topic] = list(filter(None, contents.hashes(ids)))
    return ids_by_topic
