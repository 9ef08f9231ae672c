"""A run on whole Kafka in virtual time, for the code that all real runs share."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Any

import fencepost
from fencepost.checkers.core.verdict import INVALID
from fencepost.harness.engines.kafka.clients import VirtualClients
from fencepost.harness.engines.kafka.cluster import VirtualCluster
from fencepost.harness.engines.kafka.features import with_features
from fencepost.harness.engines.kafka.generation import THEME_DURATION_US, generated
from fencepost.harness.engines.kafka.jvms import NO_AGENT, borrowed_jvm, heap_mb_for, with_programs
from fencepost.harness.engines.kafka.known_flaws import known_flaws_in
from fencepost.harness.engines.kafka.operations import operations_of, workload_header
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.jvm.jdk import find_jdk
from fencepost.harness.real.kafka.observation.figures import figures
from fencepost.harness.real.kafka.servers import known
from fencepost.harness.real.run.execution import RealRunResult
from fencepost.harness.real.run.spec import RealRunSpec
from fencepost.harness.results.analysis.causes.trace import Trace
from fencepost.harness.results.runs.fingerprint import SOURCES, fingerprint
from fencepost.harness.results.runs.program_files import digest_of
from fencepost.harness.results.violations.reported import ReportedViolation, Subject, violations_of
from fencepost.harness.runtime.text.words import shape_words
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.modes import HistoryMode
from fencepost.histories.text.plurals import count
from fencepost.histories.workload import Op
from fencepost.model.configuration.known import client_fields
from fencepost.nemesis.core.faults import Fault

_OF_POLLS_AND_CLIENTS = ("leader-seen", "broker-polled", "stale-request", "node-started", "consumer-rebalanced")


class VirtualTarget:
    """Implements `run.lifecycle.ExactTarget`. Raises InputError without JDK 25.

    virtual: the cluster and its clients.
    class_path: that of the release.
    setup: the command's options, which are stored with the run.
    has_evidence: False leaves the servers' messages and files unobserved, to measure what that costs.
    fits_themes: the user has given no duration, so a seed with a theme may take longer.
    """

    name = "kafka"
    place = "in virtual time"
    secrets: Sequence[str] = ()
    _agent = NO_AGENT

    def __init__(
        self,
        virtual: VirtualSetup,
        class_path: str,
        setup: dict[str, Any],
        has_evidence: bool = True,
        fits_themes: bool = False,
    ) -> None:
        self.mode: HistoryMode = virtual.mode
        self.kinds_mode = virtual.mode
        self.setup = setup
        self._take(virtual)
        self._has_evidence = has_evidence
        self._fits_themes = fits_themes
        self._class_path = with_programs(class_path)
        self._operations: list[Op] = []
        self._workload = Header()

    def _take(self, virtual: VirtualSetup) -> None:
        servers = "each seed's own cluster" if virtual.draws_cluster else shape_words(virtual.mode, virtual.shape)
        self.nodes = f"{servers}, {count(virtual.shape.clients, 'client')}"
        self.recovery_us = virtual.recovery_us
        self._virtual = virtual

    def choose_cluster(self, seed: int) -> None:
        if self._virtual.draws_cluster:
            self._take(with_features(self._virtual, seed))

    @property
    def code(self) -> str:
        """A hash of all code that decides a run: Fencepost's, the JDK's and Kafka's."""
        return _hash_of_code(self._class_path, self._virtual.is_local_build)

    @contextmanager
    def open_cluster(self, seed: int, is_fresh: bool = False) -> Iterator[VirtualCluster]:
        with borrowed_jvm(self._class_path, is_fresh, self._agent, heap_mb_for(self._virtual)) as jvm:
            jvm.begin(seed)
            cluster = VirtualCluster(self._virtual, jvm, self._class_path, self._has_evidence)
            if cluster.evidence is not None:
                cluster.evidence.keeps_messages = is_fresh
            yield cluster

    def duration_of(self, seed: int, duration_us: int) -> int:
        selection = self._virtual.selection if self._fits_themes else None
        has_theme = selection and generated(self._virtual, seed, THEME_DURATION_US, selection).theme
        return THEME_DURATION_US if has_theme else duration_us

    def trace(self, cluster: VirtualCluster, violation: ReportedViolation) -> Trace | None:
        return None if cluster.evidence is None else cluster.evidence.trace(violation.time_us, [violation.key or ""])

    def completed(self, spec: RealRunSpec) -> RealRunSpec:
        self._operations = operations_of(self._virtual, spec)
        self._workload = workload_header(self._virtual, self._operations)
        stored = replace(self._virtual, operations=self._operations).to_data()
        return replace(spec, virtual_time={"code": self.code, **stored})

    def clients(self, cluster: VirtualCluster, spec: RealRunSpec) -> VirtualClients:
        cluster.points.faults = spec.schedule
        return VirtualClients(cluster, spec, self._operations)

    def generate_schedule(self, seed: int, duration_us: int, kinds: Sequence[str]) -> list[Fault]:
        return generated(self._virtual, seed, duration_us, self._virtual.selection or ",".join(kinds)).faults

    def header(self, cluster: VirtualCluster) -> Header:
        virtual = self._virtual
        evidence = Header() if cluster.evidence is None else cluster.evidence.header()
        header = Header(
            release=virtual.release,
            virtual_time=True,
            expects_failure=virtual.expects_failure,
            observations=[*_OF_POLLS_AND_CLIENTS, "server-examined", *(evidence.observations or ())],
            voters=list(cluster.first_voters),
            properties=dict(virtual.servers),
            topic_config=dict(virtual.topic_config),
            producer_properties=known(virtual.producer, client_fields()) if virtual.as_configured else {},
            retries_without_idempotence=any(operation.retries for operation in self._operations),
        )
        return evidence.updated(header).updated(self._workload)

    def figures(self, header: Header, events: Sequence[Event]) -> dict[str, list[str]]:
        return figures(header, events)

    def known_flaws(self, result: RealRunResult) -> Mapping[Subject, tuple[str, ...]]:
        if self._virtual.is_local_build:  # its changes are not known
            return {}
        return known_flaws_in(violations_of(result.results), result.events, self._virtual.release, self._virtual.mode)

    def compared(self, result: RealRunResult) -> dict[str, list[str]]:
        if (followed := self._virtual.followed) is None:
            return {}
        if result.verdict == INVALID:
            return {"harm": [followed.harm(result.broken_rules)]}
        return {"agreed": [followed.agreement(result.events, self._virtual.shape)[1]]}


@cache
def _hash_of_code(class_path: str, is_local_build: bool) -> str:
    own = fingerprint(Path(fencepost.__file__).parent, (*SOURCES, "harness/engines", "harness/jvm", "harness/real"))
    kafka = digest_of([class_path]) if is_local_build else ""
    return sha256(f"{own} {find_jdk().description} {kafka}".encode()).hexdigest()[:16]
