"""Watches an application again and again, and each time supplies what it has lacked: an address, a database, input."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.deployment.building import with_service
from fencepost.harness.tools.applications.deployment.description import Deployment, Expectations, Service
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.discovery.beside_command import likely_producer
from fencepost.harness.tools.applications.discovery.candidates import candidates_in
from fencepost.harness.tools.applications.discovery.findings import Discovery
from fencepost.harness.tools.applications.discovery.found_effects import find_effects
from fencepost.harness.tools.applications.discovery.hints import Hints
from fencepost.harness.tools.applications.discovery.observer import Observer, observe
from fencepost.harness.tools.applications.discovery.recorded_file import Recording
from fencepost.harness.tools.applications.discovery.recording import Recorder
from fencepost.harness.tools.applications.discovery.redirections import Redirections
from fencepost.harness.tools.applications.discovery.sample import GivenInput
from fencepost.harness.tools.applications.discovery.watching import Watcher
from fencepost.harness.tools.applications.processes.fixed_hosts import can_redirect
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, Time
from fencepost.harness.wire.spec import Topic


def discover(plan: ApplicationPlan, hints: Hints, seed: int, progress: ProgressListener) -> Discovery:
    """Run the plan's services, and return what they do and need. Raises InputError."""
    return _Attempts(plan, hints, seed, progress).discover()


class _Attempts:
    """Finds the input of an application, and then its effects."""

    def __init__(self, plan: ApplicationPlan, hints: Hints, seed: int, progress: ProgressListener) -> None:
        self._plan = plan
        self._hints = hints
        self._seed = seed
        self._progress = progress
        self._redirections = Redirections(plan.deployment, hints, can_redirect() and not plan.is_exact)
        self._sample = hints.given.feed or Feed("")
        self._candidates = [] if plan.deployment.feeds or hints.given.feed else candidates_in(hints.folder)
        self._requests: GivenInput | None = None
        self._has_watched = False
        self._latest = Discovery()
        self._replaced_producers: list[str] = []
        self._recordings: dict[str, Recording] = {}

    @property
    def _deployment(self) -> Deployment:
        return self._redirections.deployment

    def discover(self) -> Discovery:
        try:
            return self._discover()
        except KeyboardInterrupt:
            failures = ["--init was interrupted; if there is a file, complete it with --init --update"]
            feeds = self._latest.feeds or self._feeds_for(self._latest)
            return self._with_supplies(replace(self._latest, feeds=feeds, failures=failures, is_interrupted=True))

    def _keep(self, discovery: Discovery) -> None:
        self._latest = discovery

    def _discover(self) -> Discovery:
        self._use_given_input()
        if self._hints.producer is not None and not self._redirections.obstacles:
            # It may be written in any language, so it cannot run in virtual time.
            plan = replace(self._plan, time=Time(), is_exact=False) if self._plan.is_exact else self._plan
            if (recorded := self._record(plan, self._hints.producer, lambda _: True)).failures:
                return Discovery(
                    failures=recorded.failures,
                    output=recorded.output,
                    refused=recorded.refused,
                    dependencies=recorded.dependencies,
                )
        discovery = self._find_effects()
        # The service may reject only the new ids that the first attempt gave its input.
        if discovery.fruitless and self._take_back_new_ids() and not (again := self._find_effects()).fruitless:
            discovery = again
        discovery = self._with_supplies(discovery)
        errors = [line for lines in discovery.first_errors.values() for line in lines]
        failures = [*discovery.failures, *self._requests_for_input(discovery)]
        return replace(discovery, failures=failures, output=discovery.output or errors)

    def _with_supplies(self, discovery: Discovery) -> Discovery:
        """Return the discovery with all that the attempts have given to the application."""
        return replace(
            discovery,
            hosts=self._redirections.hosts,
            refused_earlier=self._redirections.refused,
            dependencies=self._redirections.dependencies,
            requests=self._requests,
            producers=self._replaced_producers,
            recordings={
                feed.topic: self._recordings[feed.topic] for feed in discovery.feeds if feed.topic in self._recordings
            },
        )

    def _feeds_for(self, discovery: Discovery) -> list[Feed]:
        new = (replace(self._sample, topic=topic) for topic in discovery.fed if topic not in self._deployment.fed)
        return [*self._deployment.feeds, *new]

    def _find_effects(self) -> Discovery:
        discovery = self._watch()
        for supply in (self._use_found_request, self._replace_producers, self._use_one_partition):
            if not self._redirections.obstacles and supply(discovery):
                discovery = self._watch()
        discovery.failures += [
            f'only partition 0 of {topic} was read; if it has no other, write "{topic}:1" in topic'
            for topic in discovery.partly_read
        ]
        unread = set[str]() if discovery.failures else self._recordings.keys() - discovery.read
        discovery.feeds = [feed for feed in self._feeds_for(discovery) if feed.topic not in unread]
        if unread and not discovery.feeds:
            discovery.failures.append(
                f"no service read what the producer wrote to {', '.join(sorted(unread))}; give both the same topic"
            )
        if discovery.failures:
            return discovery
        return find_effects(
            replace(self._plan, deployment=self._deployment), discovery, self._seed, self._progress, self._keep
        )

    def _watch(self) -> Discovery:
        learn = self._redirections.learn if self._has_watched else self._redirections.learn_with_compose_names
        self._has_watched = True
        self._keep(learn(partial(self._observe, self._plan, partial(Watcher, self._sample, self._candidates))))
        return self._latest

    def _observe(
        self,
        plan: ApplicationPlan,
        new_observer: Callable[[LiveCluster, ProgressListener], Observer],
        deployment: Deployment,
    ) -> Discovery:
        return observe(replace(plan, deployment=deployment), self._seed, new_observer, self._progress)

    def _put_feed(self, feed: Feed) -> None:
        """Add a feed, or let it replace the one with its name, whose rate stays."""
        feeds = {old.topic: old for old in self._deployment.feeds}
        feeds[feed.topic] = replace(
            with_service(feed, self._deployment.services), per_second=feeds.get(feed.topic, feed).per_second
        )
        self._redirections.deployment = replace(self._deployment, feeds=tuple(feeds.values()))

    def _use_given_input(self) -> None:
        given = self._hints.given
        if given.url:
            self._put_feed(given.request_feed())
        elif given.feed is not None:
            for feed in self._deployment.feeds:
                if not (feed.endpoint or feed.samples or feed.command):
                    self._put_feed(replace(given.feed, topic=feed.topic))

    def _record(self, plan: ApplicationPlan, producer: Service, may_replace: Callable[[Feed], bool]) -> Discovery:
        """Run a producer by itself, and make feeds of its records, unless that fails."""
        alone = replace(
            self._deployment,
            services=(replace(producer, instances=1, pipelines=()),),
            feeds=(),
            expected=Expectations(),
        )
        redirections = Redirections(alone, replace(self._hints, databases=()), can_redirect() and not plan.is_exact)
        # Its output may have the very secrets for which its records are not kept.
        recorded = redirections.learn(partial(self._observe, replace(plan, output=None), Recorder))
        if redirections.obstacles:  # the file must ask about the producer's database
            recorded.dependencies = self._redirections.dependencies | redirections.dependencies
        kept = {feed.topic for feed in self._deployment.feeds if not may_replace(feed)}
        for topic, recording in recorded.recordings.items():
            if topic not in kept and not recorded.failures:
                self._recordings[topic] = recording
                self._put_feed(recording.feed())
        return recorded

    # Each of the next four returns whether it has changed the deployment.

    def _use_found_request(self, discovery: Discovery) -> bool:
        if discovery.requests is not None:
            self._requests = discovery.requests
            self._put_feed(discovery.requests.request_feed())
        return discovery.requests is not None

    def _replace_producers(self, discovery: Discovery) -> bool:
        """Let feeds take the place of services that only write input. A feed can time its records to the faults."""
        producers = [service for service in self._deployment.services if service.name in discovery.producers]
        for producer in producers:
            has_given_records = self._hints.producer or (self._hints.given.feed and not self._hints.given.url)
            if not has_given_records:
                recorded = self._record(self._plan, producer, lambda feed: feed.is_made_up)
                if recorded.failures:
                    discovery.failures += recorded.failures
                    discovery.output += recorded.output
                    return False
            self._replaced_producers.append(producer.name)
            others = tuple(service for service in self._deployment.services if service.name != producer.name)
            self._redirections.deployment = replace(self._deployment, services=others)
        return bool(producers)

    def _use_one_partition(self, discovery: Discovery) -> bool:
        """Give one partition, Kafka's default, to each topic of which a program reads only partition 0."""
        cluster = self._deployment.cluster
        single = [
            Topic(name, 1) for name in discovery.partly_read if all(topic.name != name for topic in cluster.topics)
        ]
        self._redirections.deployment = replace(
            self._deployment, cluster=replace(cluster, topics=(*cluster.topics, *single))
        )
        return bool(single)

    def _take_back_new_ids(self) -> bool:
        changed = [feed for feed in self._deployment.feeds if feed.unique]
        for feed in changed:
            self._put_feed(replace(feed, unique=()))
        if (unchanged := self._hints.given.unchanged) is not None:
            self._sample = unchanged
            self._hints = replace(self._hints, given=self._hints.given._replace(feed=unchanged))
            self._use_given_input()
        return bool(changed or unchanged)

    def _requests_for_input(self, discovery: Discovery) -> list[str]:
        """Return what the user must still say about the input."""
        if topics := ", ".join(discovery.needs_sample):
            name = self._hints.project and likely_producer(self._hints.project)
            return [
                f'the input of {topics} was made up, as {{"id": N}}, and was rejected or left no effect; run --init '
                "--update with --sample JSON, or with --producer COMMAND"
                + (f", such as that of {name}" if name else "")
            ]
        if discovery.read or discovery.written or discovery.failures:
            return []
        for service, ports in discovery.listening.items():
            if ports and not self._deployment.endpoints:
                return [
                    f"{service or 'the command'} used no topic, and listens on port {ports[0]}; "
                    "give it a request, with --url /PATH --sample JSON"
                ]
        return ["the application read and wrote no topic; the cluster's address is in KAFKA_BOOTSTRAP_SERVERS"]
