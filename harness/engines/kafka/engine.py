"""What whole Kafka can do, and how it repeats a run."""

from collections.abc import Collection

from fencepost.harness.engines.engine import Engine, Repetition
from fencepost.harness.engines.kafka import planning
from fencepost.harness.engines.kafka.classes import class_path_for, hash_of_code
from fencepost.harness.engines.kafka.following import compared
from fencepost.harness.engines.kafka.generation import completed
from fencepost.harness.engines.kafka.jvms import cleaners_mb
from fencepost.harness.engines.kafka.run import KafkaRun
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.request import Plan
from fencepost.harness.engines.servers.clients.figures import figures
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.spec import memory
from fencepost.harness.spec.further_settings import Fate
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import GivenSchedule


class KafkaEngine(Engine):
    """Implements `Engine`. Its runs are checked afterwards, so they do not stop at a violation."""

    plan = staticmethod(planning.plan)

    def adopt(self, stored: RunSpec, schedule: GivenSchedule) -> Plan:
        return Plan(stored)  # a run of the model stays one until `plan` knows the release

    def check_memory(self, spec: RunSpec) -> None:
        memory.check_memory(spec)
        memory.refuse_beyond_memory(cleaners_mb(VirtualSetup(spec)) << 20, "this log.cleaner.dedupe.buffer.size")

    def fates(self, spec: RunSpec) -> list[Fate]:
        return spec.further.fates(VirtualSetup(spec).replaced)

    def figures(self, result: RunResult) -> dict[str, list[str]]:
        return compared(result) | figures(result.header, result.events)

    def fingerprint(self, spec: RunSpec) -> str:
        return hash_of_code(class_path_for(spec), VirtualSetup(spec).kafka.is_local_build)

    def begin(
        self,
        spec: RunSpec,
        stops_at: Collection[str] | None = None,
        *,
        is_one_of_many: bool = False,
        is_search: bool = False,
        watch: ProgressListener = NO_PROGRESS,
    ) -> KafkaRun:
        return KafkaRun(completed(spec), spec, is_one_of_many or is_search, watch)

    def repeat(
        self,
        spec: RunSpec,
        until_us: int | None = None,
        watch: ProgressListener = NO_PROGRESS,
        events: int | None = None,
    ) -> Repetition:
        run = KafkaRun(completed(spec), spec, watch=watch, is_fresh=True)
        run.advance()
        return Repetition(run.events, next(iter(run.header.doubts), None), logs=run.logs, messages=run.messages)
