"""What the model can do, and how it repeats a run."""

from fencepost.harness.engines.engine import Repetition
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.results.runs.fingerprint import written_by
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.crash import drive
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.further_settings import Fate, Reason
from fencepost.harness.spec.generators.final_reads import with_final_reads
from fencepost.harness.spec.generators.queues import in_queues
from fencepost.harness.spec.operations.kinds import OF_JAVA
from fencepost.harness.spec.run_spec import RunSpec, config_of
from fencepost.harness.spec.timing import phases
from fencepost.histories.workload import Op
from fencepost.model.configuration.known import server_fields

_OF_JAVA = tuple(field.name for field in OF_JAVA)


class ModelEngine:
    """Implements `Engine`. The model has all faults and operations, but not the load of whole Kafka's Java clients."""

    begin = CheckedExecution

    def obstacles(self, spec: RunSpec) -> list[str]:
        if not any(operation.only(*_OF_JAVA) != Op() for operation in spec.operations):
            return []
        return ["the records' sizes and compression", "the operations after the faults"]

    def without_obstacles(self, spec: RunSpec) -> RunSpec:
        """Java's clients repeat their last operations until Kafka has recovered. The model would blame it for those."""
        if not self.obstacles(spec):
            return spec
        operations = [
            operation.without(*_OF_JAVA, "queue") | (Op(count=len(operation.sizes)) if operation.sizes else Op())
            for operation in spec.operations
            if operation.at_us < spec.duration_us
        ]
        operations = in_queues(sorted(operations, key=lambda operation: operation.at_us))
        times = phases(spec.mode, spec.duration_us, config_of(spec), spec.shape)
        return spec.with_operations(with_final_reads(operations, spec.shape.clients, times))

    def fates(self, spec: RunSpec) -> list[Fate]:
        further = spec.further
        # Brokers and controllers differ anyway, and the model takes each setting from the role whose value counts.
        shared = [
            name
            for name in further.names_of_nodes
            for nodes in (spec.shape.broker_ids(), spec.shape.controller_ids())
            if name in server_fields() and len({further.of_nodes.get(node, {}).get(name, ...) for node in nodes}) > 1
        ]
        left_out = dict.fromkeys(further.names, Reason.NOT_MODELLED)
        return further.fates(left_out | dict.fromkeys(shared, Reason.ONE_VALUE))

    def fingerprint(self, spec: RunSpec) -> str:
        return written_by().model

    def repeat(self, spec: RunSpec, until_us: int | None = None, watch: ProgressListener = NO_PROGRESS) -> Repetition:
        again = Execution(spec).with_progress(watch)
        crash = drive(again, until_us)
        events, again.recorder.events = again.recorder.events, []
        return Repetition(
            events, crash.words() if crash else None, again.code_activity.acts if again.code_activity else ()
        )
