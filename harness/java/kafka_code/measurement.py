"""Starts the JVMs of a patch and its baseline so that they measure the changed code, and reads them for one run."""

from collections.abc import Iterable
from typing import NamedTuple

from fencepost.harness.java.kafka_code.choice import Build, KafkaCode
from fencepost.harness.java.kafka_code.class_files import class_path_of
from fencepost.harness.java.kafka_code.coverage.changes import ChangedCode, changes_of
from fencepost.harness.java.kafka_code.coverage.hits import Hits
from fencepost.harness.java.kafka_code.jvm import Jvm, jvm_of
from fencepost.histories.header import Header


class MeasuredJvm(NamedTuple):
    """A build's JVM as one run uses it. hits: what that run has run there; None for an extra run."""

    jvm: Jvm
    hits: Hits | None = None

    def collected(self) -> Hits:
        """Return what counts for the run so far. Raises BridgeError."""
        return self.jvm.collect(self.hits) if self.hits else Hits()


class Measurement:
    """The JVMs of one run. No two builds share one. Raises InputError.

    packages: those of the code's parts, which --kafka-coverage reports on.
    changes: all changed code, also that which is excluded.
    """

    def __init__(self, code: KafkaCode, packages: Iterable[str] = ()) -> None:
        self._code, self.changes = code, changes_of(code.build, code.baseline)
        reported = packages if code.reports_coverage else ()
        added, removed = (measured_classes(self.changes, is_removed) for is_removed in (False, True))
        self.own = self._jvm(code.build, (*reported, *added), code.debug_port)
        self.baseline = self._jvm(code.baseline, removed) if code.baseline else None

    def _jvm(self, build: Build, measured: tuple[str, ...], debug_port: int | None = None) -> MeasuredJvm:
        edition = build.digest + build.stamp if build.entries else ""
        jvm = jvm_of(class_path_of(build), edition, debug_port, measured, self._code.parts)
        return MeasuredJvm(jvm, None if self._code.is_extra_run else Hits())

    def in_header(self) -> Header:
        """Return which changed code has run so far. What an extra run has run counts nowhere. Raises BridgeError."""
        if self._code.is_extra_run:
            return Header()
        return coverage_header(
            self._code, self.changes, self.own.collected(), self.baseline and self.baseline.collected()
        )


def measured_classes(changes: Iterable[ChangedCode], is_removed: bool) -> tuple[str, ...]:
    """Return the classes that need probes: in the patch, or for removed code in the baseline."""
    own = (change for change in changes if change.is_removed == is_removed)
    return tuple(dict.fromkeys(name for change in own for name in (change.place.class_name, *dict(change.elsewhere))))


def coverage_header(code: KafkaCode, changes: Iterable[ChangedCode], own: Hits, usual: Hits | None) -> Header:
    """Return what a run needs for VALID, and which changes have run. usual: the baseline's hits, if there is one."""
    header = Header(kafka_probes=own.to_data()) if code.reports_coverage else Header()
    if usual is not None:
        included = (change for change in changes if not change.is_excluded(code.excluded))
        have_run = {change: change.has_run(usual if change.is_removed else own) for change in included}
        header.changed_lines = {
            change.name: has_run for change, has_run in have_run.items() if change.probes is not None
        }
        required = [change for change in have_run if change.probes is not None]
        idle = {change.outer_class for change in required} - {
            change.outer_class for change in required if have_run[change]
        }
        header.changed_classes = {change.outer_class: change.outer_class not in idle for change in have_run}
        header.must_differ = not code.is_refactoring
    return header
