"""Makes the further runs without faults that show where the input goes if no pipeline is declared.

A second run, with the input reversed, shows which topics, tables and files each consumer writes. If one of them has no
trace of single inputs, as a total has not, a third run with less input shows whether it depends on the input at all. A
further short run with malformed records shows whether the usual input was merely rejected. If several instances
leave several items for an input, a run with one instance shows whether those are duplicates. And if the first two
differ in a value, a run with the input in its first order shows whether that is noise or depends on the order.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.probed_services import probes_for
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.deployment.script import Action, Script, ScriptStep
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects, ServiceInput
from fencepost.harness.tools.applications.effects.items import text_of, tokens_in
from fencepost.harness.tools.applications.effects.learning import Control, learn
from fencepost.harness.tools.applications.effects.numbers import may_depend_on_instances, with_one_instance
from fencepost.harness.tools.applications.effects.rejections import Probed, unproven, with_rejections
from fencepost.harness.tools.applications.effects.sensitivity import relied_on, with_sensitivity
from fencepost.harness.tools.applications.effects.traces import Traces
from fencepost.harness.tools.applications.processes.probe.call_sites import PARSE
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase, Time, run_directory

#: Requests come only so many times faster than usual, because a small server would refuse them all at once.
_REQUEST_SPEED = 4


def expected_effects(
    plan: ApplicationPlan, run: RunCase, result: ApplicationResult, watch: ProgressListener
) -> ExpectedEffects:
    """Learn which topics, tables and files the input must reach. `run` is the first without faults.

    Raises InputError.
    """
    assert result.record.observed is not None
    first = result.record.observed.control
    consumers = first.consumers
    if not consumers:
        return ExpectedEffects()
    demands = plan.deployment.expected.effects
    if consumers[1:] and result.report.application_facts.real_kafka:  # only simulated brokers can hold a consumer back
        plan = replace(plan, time=Time())
    in_reverse = run._replace(is_reversed=True)
    run_record = _perform(plan, in_reverse, first, consumers, watch).record
    if consumers[1:] and plan.deployment.endpoints and not run_record.fed.accepted_ids:
        # The answer to a request waits for a consumer, so all effects count as those of the request.
        first = first._replace(consumers=consumers[:1])
        run_record = _perform(plan, in_reverse, first, first.consumers, watch).record
    if run_record.observed is None or run_record.failures or run_record.services.backlog.instances:
        question = _unfinished(run_record, "a second run without faults, with its input reversed and at once")
        return ExpectedEffects(consumers, unchecked=consumers, questions=[question])
    expected = _learnt(plan, run, first, run_record.observed.control, watch)
    expected = _with_one_instance(plan, run, first, expected, watch)
    expected = _with_probes(plan, run, result.record, expected, watch)
    if not relied_on(expected, demands):
        return expected
    run_record = _perform(plan, run, first._replace(input_us=_half_us(result.record)), (), watch).record
    if run_record.observed is None or run_record.failures or run_record.services.backlog.instances:
        question = _unfinished(run_record, "a third run without faults, with half of the input")
        return expected._replace(questions=[*expected.questions, question])
    return with_sensitivity(expected, run_record.observed.control.traces, demands)


def _learnt(
    plan: ApplicationPlan, run: RunCase, first: Control, second: Control, watch: ProgressListener
) -> ExpectedEffects:
    """Learn from two runs, and repeat the first if they leave open whether a value is noise."""
    questions = []

    def repetition() -> Traces | None:
        # In stages, so that a value which depends on the order between two consumers does not agree by accident.
        run_record = _perform(plan, run, first, first.consumers, watch).record
        if run_record.observed is None or run_record.failures or run_record.services.backlog.instances:
            questions.append(_unfinished(run_record, "a further run without faults, with its input at once"))
            return None
        return run_record.observed.control.traces

    expected = learn(first, second, plan.deployment.expected.effects, repetition)
    return expected._replace(questions=[*expected.questions, *questions])


def _with_one_instance(
    plan: ApplicationPlan, run: RunCase, first: Control, expected: ExpectedEffects, watch: ProgressListener
) -> ExpectedEffects:
    """Learn the numbers of effects per input again, if several instances may have raised them."""
    deployment, demands = plan.deployment, plan.deployment.expected.effects
    single = replace(deployment, services=tuple(replace(service, instances=1) for service in deployment.services))
    has_replicas = any(service.instances > 1 for service in deployment.services)
    if not (has_replicas and any(may_depend_on_instances(effect, demands) for effect in expected.effects)):
        return expected
    run_record = _perform(replace(plan, deployment=single), run, first, (), watch).record
    if run_record.observed is None or run_record.failures or run_record.services.backlog.instances:
        question = _unfinished(run_record, "a further run, with one instance", "state effects-per-input")
        return expected._replace(questions=[*expected.questions, question])
    return with_one_instance(expected, run_record.observed.control.traces, demands)


def _with_probes(
    plan: ApplicationPlan, run: RunCase, first: LiveClusterRecord, expected: ExpectedEffects, watch: ProgressListener
) -> ExpectedEffects:
    """Make a run with malformed records, to see whether an output only holds rejected input.

    A crash or a stall in this run is no finding. It only shows that the service parses its input.
    """
    assert first.observed is not None
    demands, control = plan.deployment.expected.effects, first.observed.control
    consumers = unproven(expected, demands, plan.deployment.fed)
    feeds = [
        feed
        for feed in first.setup.feeds
        if feed.endpoint is None and any(consumer.source == feed.topic for consumer in consumers)
    ]
    if not (probes := probes_for(feeds, plan.never, 2 * control.late_us)):
        return expected
    # The user's checks would only fail at this input.
    checks = replace(plan.deployment.expected, verify=None)
    plan = replace(plan, deployment=replace(plan.deployment, expected=checks))
    with run_directory() as directory:
        probing = run._replace(script=None, probes=probes, is_quiet=True, directory=Path(directory))
        run_record = plan.perform(plan, probing, watch).record
    if run_record.observed is None:
        return expected._replace(
            questions=[*expected.questions, _unfinished(run_record, "a further run, with bad records")]
        )
    parsing = {
        record.service
        for record in run_record.processes.supervisors
        if set(record.exits) - set(record.clean_exits) or any(site.act == PARSE for site in record.call_sites)
    }
    parts = [
        part for probe in probes for _, record in probe.records for part in (record.key, *dict(record.headers).values())
    ]
    tokens = frozenset(token for part in parts for token in tokens_in(text_of(part or b"")))
    no_outputs = first.observed.read_topics.union(plan.compose_topics)
    topics = [topic.name for topic in plan.deployment.cluster.topics if topic.name not in no_outputs]
    probed = Probed(run_record.observed.control.stages, tokens, parsing, topics)
    return with_rejections(expected, consumers, control, probed, demands)


def _half_us(run_record: LiveClusterRecord) -> int:
    """Return the time in which the feeds write half of the input of this run.

    A feed that does not repeat may have ended long before the run's input.
    """
    written_us = run_record.fed.written_us
    return round(max(feed.due(written_us) / feed.per_second for feed in run_record.setup.feeds) * 1_000_000 / 2)


def _unfinished(run_record: LiveClusterRecord, which: str, otherwise: str = "declare a pipeline") -> str:
    why = next((gap.message for gap in run_record.gaps), "it stalled")
    return f"{which}, did not finish: {why}; correct that, or {otherwise}"


def quick_input(plan: ApplicationPlan, input_us: int) -> Script:
    """Return a script that writes this much input as fast as the services can take it."""
    period_us = max(1, input_us // _REQUEST_SPEED) if plan.deployment.endpoints else 1
    return Script([ScriptStep(Action.PROLONG, input_us, period_us=period_us)], plan.deployment.services[0].name)


def _perform(
    plan: ApplicationPlan, run: RunCase, first: Control, staged: Sequence[ServiceInput], watch: ProgressListener
) -> ApplicationResult:
    """Repeat the input quickly and without faults. The verdict does not count, so no failure is confirmed."""
    script = quick_input(plan, first.input_us)
    with run_directory() as directory:
        return plan.perform(
            plan, run._replace(script=script, staged=staged, is_quiet=True, directory=Path(directory)), watch
        )
