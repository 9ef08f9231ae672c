"""What the model can do, and how it repeats a run."""

from fencepost.harness.engines.engine import Engine, Repetition
from fencepost.harness.engines.model import planning
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.results.runs.fingerprint import written_by
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.crash import drive
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec import memory
from fencepost.harness.spec.further_settings import Fate, Reason
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.known import server_fields


class ModelEngine(Engine):
    """Implements `Engine`. The model has all faults and operations, but not the load of whole Kafka's Java clients."""

    begin = CheckedExecution
    adopt = staticmethod(planning.adopt)
    plan = staticmethod(planning.plan)
    check_memory = staticmethod(memory.check_memory)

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

    def figures(self, result: RunResult) -> dict[str, list[str]]:
        return {}

    def fingerprint(self, spec: RunSpec) -> str:
        return written_by().model

    def repeat(
        self,
        spec: RunSpec,
        until_us: int | None = None,
        watch: ProgressListener = NO_PROGRESS,
        events: int | None = None,
    ) -> Repetition:
        return repetition_of(Execution(spec).with_progress(watch), until_us, events)


def repetition_of(execution: Execution, until_us: int | None = None, events: int | None = None) -> Repetition:
    """Perform an execution without checkers. The arguments are those of `Engine.repeat`."""
    execution.stop_after(events)
    crash, activity = drive(execution, until_us), execution.code_activity
    history, execution.recorder.events = execution.recorder.events, []
    return Repetition(history, crash.words() if crash else None, activity.acts if activity else ())
