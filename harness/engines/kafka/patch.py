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
from fencepost.harness.java.kafka_code.coverage.changes import ChangedCode, changes_of
from fencepost.harness.java.kafka_code.coverage.hits import Accounts, Hits
from fencepost.harness.java.kafka_code.coverage.tools import agent_option, tools_class_path
from fencepost.harness.java.kafka_code.findings import CodeFindings, JavaException
from fencepost.harness.java.kafka_code.measurement import coverage_header, measured_classes
from fencepost.harness.java.kafka_code.parts import reported_packages
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

#: The time at which a changed line has first run is known to this precision.
_SAMPLING_US = 1_000_000
_accounts = WeakKeyDictionary[VirtualJvm, Accounts]()


class MeasuredBuild:
    """The build that one run uses, with JaCoCo's probes in its changed classes. Raises InputError.

    agent: sets up its JVM.
    findings: where it has differed from its baseline, after `compare`.
    """

    def __init__(self, code: KafkaCode) -> None:
        self._code, build, is_baseline = code, code.running_build, code.running_build is not code.build
        # Whole Kafka performs its syncs, so their lines are like any other.
        self._changes = [change for change in changes_of(code.build, code.baseline) if not change.is_sync]
        reported = reported_packages(()).values() if code.reports_coverage and not is_baseline else ()
        classes = (*chain.from_iterable(reported), *measured_classes(self._changes, is_baseline))
        options = agent_option(classes), "-Dfencepost.instrument=true"
        self.agent = Agent(options, tools_class_path(), build.digest + build.stamp, is_baseline)
        self.findings = CodeFindings()
        self._hits, self._trace, self._exceptions = Hits(), list[str](), list[Logged]()
        self._errors: list[ErrorLine] = []
        #: (the JVM's time, the code that had run by then) of each sample
        self._samples: list[tuple[int, Hits]] = []
        #: The JVM's time at the beginning of the history.
        self._origin_us = 0

    def begin(self, jvm: VirtualJvm) -> None:
        """Begin to measure a run."""
        _hits_in(jvm)  # those of the last run's end
        jvm.begin_trace()
        if self._changes:
            jvm.measure_every(_SAMPLING_US)

    def end(self, cluster: VirtualCluster) -> Header:
        """Take what the run has done, and return the header's entries about its code."""
        jvm, build = cluster.clock.jvm, self._code.running_build
        self._samples, self._trace, self._origin_us = _hits_in(jvm), jvm.trace(), cluster.clock.origin_us or 0
        self._hits = self._samples[-1][1] if self._samples else Hits()
        self._exceptions = [
            logged_exception for node in cluster.hosts for logged_exception in logged_exceptions(node, jvm.log_of(node))
        ]
        servers = {*cluster.brokers, *cluster.controllers, *cluster.zookeepers}
        self._errors = [error_line for node in sorted(servers) for error_line in error_lines(node, jvm.log_of(node))]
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
            f"at {seconds(self._since(new_error_line))}, node {new_error_line.node} logged {new_error_line.text:.300}"
            for new_error_line in new_error_lines(self._errors, baseline._errors)
        ]
        self.findings = self.findings._replace(first_difference=first, exceptions=list(thrown), new_errors=errors)
        header = coverage_header(self._code, self._changes, self._hits, baseline._hits)
        times_us = {change.name: (baseline if change.is_removed else self)._time_of(change) for change in self._changes}
        header.line_times_us = {name: time_us for name, time_us in times_us.items() if time_us is not None}
        header.different_decisions = int(first is not None)
        header.may_differ_by_stall = difference is not None and difference.may_be_stall
        return header

    def _time_of(self, change: ChangedCode) -> int | None:
        """Return a time of the history by which changed code had run, or None if it never has."""
        return next((max(0, at_us - self._origin_us) for at_us, hits in self._samples if change.has_run(hits)), None)

    def _described(self, logged: Logged) -> JavaException:
        frames = [f"{place.class_name.rpartition('/')[2]}.{place.method}:{place.line}" for place in logged.places]
        when = self._since(logged), logged.node
        return JavaException(*when, "", logged.message, frames, "logged an exception", is_new=True, role="node")

    def _since(self, logged: Logged | ErrorLine) -> int:
        return max(0, logged.time_us - self._origin_us)


def _hits_in(jvm: VirtualJvm) -> list[tuple[int, Hits]]:
    """Return (time, coverage so far) for each time since the last call at which more code had run.

    Each coverage includes all static initialisers so far, because they run only once in a JVM.

    After an escape, nothing counts.
    """
    accounts, hits = _accounts.setdefault(jvm, Accounts()), Hits()
    accounts.current = hits
    samples: list[tuple[int, Hits]] = []
    for at_us, measurements in jvm.measurements():
        accounts.book(json.loads(measurements))
        total = accounts.with_initialisers(hits)
        if not samples or (total.probes, total.interrupted) != (samples[-1][1].probes, samples[-1][1].interrupted):
            samples.append((at_us, total))
    return samples
