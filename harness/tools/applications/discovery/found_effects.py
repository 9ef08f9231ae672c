"""The last step of `--init`: finds where the input ends, as `exec` would with the completed file.

Before that, `unique_ids` chooses the ids of the input. A last run shows whether the keys of the new feeds can repeat.
"""

from collections.abc import Callable
from dataclasses import replace

from fencepost.checkers.kafka.application.effects import effects_line
from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.feeder import FEED_US
from fencepost.harness.tools.applications.deployment.building import with_service
from fencepost.harness.tools.applications.deployment.description import Deployment, Expectations
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.discovery.findings import Discovery
from fencepost.harness.tools.applications.discovery.proposals import with_questions
from fencepost.harness.tools.applications.discovery.sample import with_repeating_key
from fencepost.harness.tools.applications.discovery.toml_lines import RESTARTS
from fencepost.harness.tools.applications.discovery.unique_ids import ShortRun, run_briefly, with_arriving_tokens
from fencepost.harness.tools.applications.discovery.watching import NO_COMMIT
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects
from fencepost.harness.tools.applications.effects.places import Demand
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.harness.tools.applications.running.second_control import expected_effects
from fencepost.histories.text.durations import rough_duration

#: The slowest feed writes so many records.
_RECORDS = 40
#: How long a service may be without progress. Kafka Streams commits every 30 s.
_PATIENCE_US = 35_000_000


def find_effects(
    plan: ApplicationPlan,
    discovery: Discovery,
    seed: int,
    progress: ProgressListener,
    keep: Callable[[Discovery], None],
) -> Discovery:
    """Return the discovery with its final feeds, and the places that their input reaches. Raises InputError.

    keep: gets what is known before a further run, which may be interrupted.
    """
    if not discovery.feeds or discovery.has_ended:
        return discovery
    declared = plan.deployment.expected
    # The user's own checks may see what a question is about, and may go by the ids and keys as they are.
    has_own_check = bool(declared.verify or declared.output_ids or declared.needs_baseline)
    may_change_input = not (has_own_check or declared.pipelines)
    if may_change_input and (
        idle := [consumer for consumer in discovery.idle if not declared.effects.of(consumer.setting)]
    ):
        failure = (
            f"the input had no effect and was not committed within {rough_duration(int(NO_COMMIT.patience_us))}; give "
            "a sample that the service accepts, or if it has no output, "
            f"add {effects_line(idle[0].setting, Demand.IGNORED)}"
        )
        return replace(discovery, failures=[failure], fruitless=discovery.fed)
    run = RunCase("init", seed, is_quiet=True)
    completed = replace(plan, deployment=_completed(plan.deployment, discovery))
    short_run = run_briefly(completed, run, _PATIENCE_US if discovery.uncommitted else None, progress)
    record = short_run.result.record
    if record.observed is None or record.failures:
        return replace(discovery, failures=[gap.message for gap in record.gaps], output=list(record.output)[-5:])
    if discovery.uncommitted and not short_run.has_finished:
        failure = "the input was not committed; give a sample that the service accepts, or a longer --recover-within"
        return replace(discovery, failures=[failure], fruitless=discovery.fed)
    if may_change_input and short_run.changed_places:
        short_run = with_arriving_tokens(short_run, run, _PATIENCE_US, progress)
    keep(replace(discovery, feeds=list(short_run.plan.deployment.feeds)))
    effects = expected_effects(short_run.plan, run, short_run.result, progress)
    discovery = _with_effects(discovery, short_run.plan.deployment, effects, has_own_check)
    if effects.effects and (observed := short_run.result.record.observed) is not None:
        refused_requests = observed.compared(effects).partial_requests(str)
        discovery.places_of_attempts = {place for request in refused_requests for place in request.reached}
    if may_change_input and not discovery.failures:
        keep(with_questions(discovery, plan.deployment))
        discovery.feeds = _with_repeating_keys(short_run, run._replace(effects=effects), plan.deployment.fed, progress)
    return discovery if has_own_check else with_questions(discovery, plan.deployment)


def _with_effects(
    discovery: Discovery, deployment: Deployment, effects: ExpectedEffects, has_own_check: bool
) -> Discovery:
    """Return the discovery with the effects, and with the consumers that show none."""
    discovery = replace(discovery, effects=effects, feeds=list(deployment.feeds))
    if not has_own_check:
        discovery.failures = list(effects.questions)
        demands = deployment.expected.effects
        is_answered = any(demand in (Demand.IGNORED, Demand.OPTIONAL) for _, demand in demands.given)
        worked = {consumer.source for consumer, _ in discovery.work}
        discovery.fruitless = [topic for topic in discovery.fed if topic not in worked and not is_answered]
    return discovery


def _with_repeating_keys(
    short_run: ShortRun, run: RunCase, users_topics: list[str], progress: ProgressListener
) -> list[Feed]:
    """Return the feeds changed to use only a few record keys, so that the order within a key can be checked.

    A short run tests that change. If output is then missing, the feeds are returned unchanged: the service may take the
    key for the record's id, and drop the others as duplicates.
    """
    plan, effects = short_run.plan, run.effects
    kept = {*users_topics, *ApplicationHeader.of(short_run.result.run.header).compacted}
    before = plan.deployment.feeds
    feeds = tuple(feed if feed.endpoint or feed.topic in kept else with_repeating_key(feed) for feed in before)
    if feeds == before or effects is None or not effects.effects:
        return list(before)
    record = run_briefly(
        replace(plan, deployment=replace(plan.deployment, feeds=feeds)), run, None, progress
    ).result.record
    if (
        record.observed is None
        or record.failures
        or any(map(record.observed.compared(effects).missing, effects.effects))
    ):
        return list(before)
    return list(feeds)


def _completed(deployment: Deployment, discovery: Discovery) -> Deployment:
    """Return the deployment with all that watching has found, and without pipelines."""
    services = []
    for service in deployment.services:
        hosts = dict(service.command.hosts) | discovery.hosts_of(service.name)
        restarts = service.command.restarts or (RESTARTS if service.name in discovery.restarted else 0)
        command = service.command._replace(
            hosts=tuple(hosts.items()),
            restarts=restarts,
            exits_when_idle=service.command.exits_when_idle or service.name in discovery.exiting,
        )
        services.append(replace(service, command=command, pipelines=()))
    feeds = [with_service(feed, services) for feed in discovery.feeds]
    topics = {topic.name: topic for topic in (*discovery.topics, *deployment.cluster.topics)}
    expected = deployment.expected
    input_us = round(_RECORDS / min(feed.per_second for feed in feeds) * 1_000_000)
    if any(len(feed.samples) > 1 for feed in feeds):  # a later sample may overwrite a row that seemed to be required
        input_us = max(input_us, FEED_US)
    return replace(
        deployment,
        cluster=replace(deployment.cluster, topics=tuple(topics.values())),
        expected=Expectations(
            effects=expected.effects, finds_effects=True, recover_within_us=expected.recover_within_us
        ),
        services=tuple(services),
        feeds=tuple(feeds),
        duration_us=deployment.duration_us or input_us,
    )
