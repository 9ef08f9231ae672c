"""What the user asks of an engine, and the engine's answer: the spec that it will perform."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import GivenSchedule, is_spec
from fencepost.harness.spec.stored_changes import changes_from, with_missing_reads
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import InputError
from fencepost.model.bugs.catalogue import composer_with
from fencepost.nemesis.schedule.lines import showing_example

if TYPE_CHECKING:
    from fencepost.harness.results.runs.on_real_brokers import Failure


class Plan(NamedTuple):
    """A spec that an engine can perform. The seed generates what it leaves open.

    notes: sentences for the user, such as which parts were left out.
    """

    spec: RunSpec
    notes: Sequence[str] = ()


class GivenCode(NamedTuple):
    """The values of --kafka-code and of the options that qualify it. coverage: the folder of --kafka-coverage."""

    name: str | None = None
    baseline: str | None = None
    excluded: Sequence[str] = ()
    parts: str | None = None
    is_refactoring: bool = False
    coverage: Path | None = None

    def measured(self, code: KafkaCode | None) -> KafkaCode | None:
        """Return the loaded code as --kafka-coverage needs it. Raises InputError."""
        if self.coverage is None:
            return code
        from fencepost.harness.java.kafka_code.coverage.report import check_folder

        if code is None:
            raise InputError("--kafka-coverage: needs --kafka-code")
        check_folder(self.coverage)
        return replace(code, reports_coverage=True)


@dataclass(frozen=True, kw_only=True)
class Request:
    """What the user has given, without any engine's defaults.

    spec: the cluster, settings, faults and operations. It has a release only if the user has named one.
    schedule: the file or the lines that have the faults.
    stored: the stored run in that schedule, before the options have changed it.
    version: that of --kafka-version.
    names_release: that option, the files or a procedure name exactly the release of `spec`.
    release_in_files: the one that the user's files name.
    approximation: a sentence if the model lacks that release, so that `spec` has the nearest.
    home: the folder of --kafka-home, or else of KAFKA_HOME if nothing else names a release.
    as_released: whether the model has its release's flaws, if an option says so.
    is_single_run, is_campaign: what the spec is for. It may be neither.
    may_change_engine: whole Kafka may take over code that no bridge fits.
    """

    spec: RunSpec
    schedule: GivenSchedule | None = None
    stored: RunSpec | None = None
    version: str | None = None
    names_release: bool = False
    release_in_files: str | None = None
    approximation: str | None = None
    code: GivenCode = GivenCode()  # noqa: RUF009  It is a tuple.
    home: Path | None = None
    upgrade_to: str | None = None
    rate: int | None = None
    has_duration: bool = False
    as_released: bool | None = None
    is_single_run: bool = False
    is_campaign: bool = False
    may_change_engine: bool = False

    @property
    def source(self) -> str:
        """What a message names as the origin of the faults and the operations."""
        return "options" if self.schedule is None else self.schedule.source

    @property
    def has_stored_run(self) -> bool:
        """Whether the schedule is the spec of a run, of either engine or in real time."""
        return self.schedule is not None and is_spec(self.schedule.data)

    @property
    def names_build(self) -> bool:
        """Whether an option, the files, a known bug or a stored run says which release or build is to run."""
        if (self.version, self.code.name, self.home) != (None, None, None):
            return True
        if (earlier := self.spec.whole_kafka) is not None:
            return not earlier.is_local_build
        return self.spec.release is not None or self.failure is not None

    @cached_property
    def failure(self) -> Failure | None:
        """The failure that the schedule reproduces, if it is a stored run or a known bug. Raises InputError."""
        return None if self.schedule is None else failure_in(self.schedule)

    def checked(self, spec: RunSpec) -> Plan:
        """Validate what an engine has made of `spec`, and compare it with the stored run. Raises InputError."""
        with showing_example(self.schedule is not None and self.schedule.has_lines):
            check_spec(spec, "--topic-config", self.source, hand_written=not self.has_stored_run)
        composer_with(spec.bugs, spec.mode, spec.flaws or ())  # only to refuse a bug that cannot be switched on
        if (stored := self.stored) is None:
            return Plan(spec)
        # A campaign has seeds of its own.
        changes = changes_from(replace(stored, seed=spec.seed) if self.is_campaign else stored, spec, self.source)
        if not (changes or self.is_campaign or (stored.plugins, stored.kafka_code) != (spec.plugins, spec.kafka_code)):
            return Plan(spec)
        spec, notes = with_missing_reads(spec, self.source)
        return Plan(spec, [*changes, *notes])


def failure_in(schedule: GivenSchedule) -> Failure | None:
    """Return the failure that a schedule reproduces, if it is a stored run or a known bug. Raises InputError."""
    if not is_spec(schedule.data):
        return None
    from fencepost.harness.results.runs.on_real_brokers import failure_of

    return failure if (failure := failure_of(schedule)).rules else None
