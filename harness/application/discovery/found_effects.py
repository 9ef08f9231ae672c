"""The last step of `--init`: the two runs without faults that `exec` would make with the completed file.

A third shows whether the keys of its new feeds can repeat.
"""

from dataclasses import replace

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.application.deployment.building import with_service
from fencepost.harness.application.deployment.description import Deployment, Expectations
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.discovery.findings import Discovery
from fencepost.harness.application.discovery.sample import with_repeating_key
from fencepost.harness.application.discovery.toml_lines import RESTARTS
from fencepost.harness.application.running.plan import Plan, Run
from fencepost.harness.application.running.second_control import expected_effects
from fencepost.harness.runtime.progress_listener import ProgressListener

#: The slowest feed writes so many records.
_RECORDS = 40


def find_effects(plan: Plan, seen: Discovery, seed: int, sample: Feed, watch: ProgressListener) -> Discovery:
    """Return the discovery with the places that the input reaches. Raises InputError."""
    if not (seen.fed or plan.deployment.feeds) or seen.has_ended:
        return seen
    declared = plan.deployment.expected
    new_feeds = [topic for topic in seen.fed if topic not in plan.deployment.fed]
    plan = replace(plan, deployment=_completed(plan.deployment, seen, sample))
    run = Run("init", seed, is_quiet=True)
    first = plan.run(run, watch)
    if first.record.observed is None or first.record.failures:
        return replace(seen, failures=[gap.message for gap in first.record.gaps], output=list(first.record.output))
    effects = expected_effects(plan, run, first, watch)
    # The user's own commands may see what a question is about.
    failures = [] if declared.verify or declared.output_ids or declared.needs_baseline else list(effects.questions)
    output = []
    for consumer in effects.unchecked:
        if errors := seen.errors.get(consumer.service):
            failures = failures or [f"{consumer} had no output that can be seen, and only logged errors"]
            output += errors
    # The user's own checks may go by the key.
    if not (failures or declared.pipelines or declared.verify) and with_repeating_key(sample) != sample:
        compacted = ApplicationHeader.of(first.run.header).compacted
        topics = [topic for topic in new_feeds if topic not in compacted]
        if topics and _takes_repeating_keys(plan, run._replace(effects=effects), topics, watch):
            seen = replace(seen, with_repeated_keys=topics)
    return replace(seen, effects=effects, failures=failures, output=output)


def _takes_repeating_keys(plan: Plan, run: Run, topics: list[str], watch: ProgressListener) -> bool:
    """Whether each input still has its effects. It does not if the service takes the key for the id."""
    if run.effects is None or not run.effects.effects:
        return False
    feeds = tuple(with_repeating_key(feed) if feed.topic in topics else feed for feed in plan.deployment.feeds)
    run_record = replace(plan, deployment=replace(plan.deployment, feeds=feeds)).run(run, watch).record
    if run_record.observed is None or run_record.failures:
        return False
    return not any(map(run_record.observed.compared(run.effects).missing, run.effects.effects))


def _completed(deployment: Deployment, seen: Discovery, sample: Feed) -> Deployment:
    """Return the deployment with all that watching has found, and without pipelines."""
    services = []
    for service in deployment.services:
        hosts = dict(service.command.hosts) | seen.hosts_of(service.name)
        restarts = service.command.restarts or (RESTARTS if service.name in seen.restarted else 0)
        command = service.command._replace(hosts=tuple(hosts.items()), restarts=restarts)
        services.append(replace(service, command=command, pipelines=()))
    feeds = [with_service(feed, services) for feed in deployment.feeds]
    feeds += [replace(sample, topic=topic) for topic in seen.fed if topic not in deployment.fed]
    topics = {topic.name: topic for topic in (*seen.topics, *deployment.cluster.topics)}
    expected = deployment.expected
    return replace(
        deployment,
        cluster=replace(deployment.cluster, topics=tuple(topics.values())),
        expected=Expectations(
            effects=expected.effects, finds_effects=True, recover_within_us=expected.recover_within_us
        ),
        services=tuple(services),
        feeds=tuple(feeds),
        duration_us=deployment.duration_us or round(_RECORDS / min(feed.per_second for feed in feeds) * 1_000_000),
    )
