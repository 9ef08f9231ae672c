"""Measures the classes of `--kafka-code` in whole Kafka, and compares a patch with its baseline in a second JVM.

Both runs have the same seed, faults and operations, so they are equal until the patch sends or writes something else.
"""

import json
from collections.abc import Callable
from itertools import chain
from weakref import WeakKeyDictionary

from fencepost.harness.engines.kafka.cluster import VirtualCluster
from fencepost.harness.engines.kafka.exceptions import (
    ErrorLine,
    Logged,
    error_lines,
    logged_exceptions,
    new_error_lines,
    new_exceptions,
)
from fencepost.harness.engines.kafka.first_difference import Side, different_decision
from fencepost.harness.engines.kafka.jvm.trace import first_difference
from fencepost.harness.engines.kafka.jvm.virtual_jvm import VirtualJvm
from fencepost.harness.engines.kafka.jvms import Agent
from fencepost.harness.engines.kafka.unapplied_rules import unapplied_rules
from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.java.kafka_code.class_files import was_rebuilt
from fencepost.harness.java.kafka_code.coverage.changes import changes_of
from fencepost.harness.java.kafka_code.coverage.hits import Accounts, Hits
from fencepost.harness.java.kafka_code.coverage.tools import agent_option, tools_class_path
from fencepost.harness.java.kafka_code.findings import CodeFindings, JavaException
from fencepost.harness.java.kafka_code.measurement import coverage_header, measured_classes
from fencepost.harness.java.kafka_code.parts import reported_packages
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

_accounts = WeakKeyDictionary[VirtualJvm, Accounts]()


class MeasuredBuild:
    """The build that one run uses, with JaCoCo's probes in its changed classes. Raises InputError.

    agent: sets up its JVM.
    findings: where it has differed from its baseline, after `compare`.
    """

    def __init__(self, code: KafkaCode) -> None:
        self._code, build, is_baseline = code, code.running_build, code.running_build is not code.build
        # Whole Kafka performs its syncs, so their lines are like any other.
        self._changes = [one for one in changes_of(code.build, code.baseline) if not one.is_sync]
        reported = reported_packages(()).values() if code.reports_coverage and not is_baseline else ()
        classes = (*chain.from_iterable(reported), *measured_classes(self._changes, is_baseline))
        options = agent_option(classes), "-Dfencepost.instrument=true"
        self.agent = Agent(options, tools_class_path(), build.digest + build.stamp, is_baseline)
        self.findings = CodeFindings()
        self._hits, self._trace, self._exceptions = Hits(), list[str](), list[Logged]()
        self._errors: list[ErrorLine] = []
        #: The JVM's time at the beginning of the history.
        self._origin_us = 0

    def begin(self, jvm: VirtualJvm) -> None:
        """Begin to measure a run."""
        _hits_in(jvm)  # those of the last run's end
        jvm.begin_trace()

    def end(self, cluster: VirtualCluster) -> Header:
        """Take what the run has done, and return the header's entries about its code."""
        jvm, build = cluster.clock.jvm, self._code.running_build
        self._hits, self._trace, self._origin_us = _hits_in(jvm), jvm.trace(), cluster.clock.origin_us or 0
        self._exceptions = [one for node in cluster.hosts for one in logged_exceptions(node, jvm.log_of(node))]
        servers = {*cluster.brokers, *cluster.controllers, *cluster.zookeepers}
        self._errors = [one for node in sorted(servers) for one in error_lines(node, jvm.log_of(node))]
        changed = (change.place.class_name for change in self._changes)
        self.findings = CodeFindings(unapplied=unapplied_rules(changed, cluster.setup.spec.mode))
        if was_rebuilt(build):
            cluster.distrust(f"{build.name} was rebuilt or removed during the test; repeat the command")
        if self.agent.is_of_baseline:
            return Header()
        return Header(kafka_code=self._code.to_data()).updated(coverage_header(self._code, (), self._hits, None))

    def compare(self, baseline: MeasuredBuild, sides: Callable[[], tuple[Side, Side]]) -> Header:
        """Note the first difference and the new exceptions in `findings`, and return the header's entries on them."""
        difference = first_difference(self._trace, baseline._trace)
        first = difference and different_decision(difference, *sides())
        thrown = map(self._described, new_exceptions(self._exceptions, baseline._exceptions, self._changes))
        errors = [
            f"at {seconds(self._since(one))}, node {one.node} logged {one.text:.300}"
            for one in new_error_lines(self._errors, baseline._errors)
        ]
        self.findings = self.findings._replace(first_difference=first, exceptions=list(thrown), new_errors=errors)
        header = coverage_header(self._code, self._changes, self._hits, baseline._hits)
        header.different_decisions = int(first is not None)
        header.may_differ_by_stall = difference is not None and difference.may_be_stall
        return header

    def _described(self, logged: Logged) -> JavaException:
        frames = [f"{place.class_name.rpartition('/')[2]}.{place.method}:{place.line}" for place in logged.places]
        when = self._since(logged), logged.node
        return JavaException(*when, "", logged.message, frames, "logged an exception", is_new=True, role="node")

    def _since(self, logged: Logged | ErrorLine) -> int:
        return max(0, logged.time_us - self._origin_us)


def _hits_in(jvm: VirtualJvm) -> Hits:
    """Return what has run since the last call, with all initialisers. After an escape, nothing counts."""
    accounts, hits = _accounts.setdefault(jvm, Accounts()), Hits()
    if (measurements := jvm.measurements()) is None:
        return hits
    accounts.current = hits
    accounts.book(json.loads(measurements))
    return accounts.with_initialisers(hits)
