"""The further runs of whole Kafka that the debugger asks for. Each begins at 0, because a JVM has no checkpoint."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.harness.engines.choice import engine_of
from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.judging.experiments import without_fault
from fencepost.harness.results.analysis.wire_messages import WireMessage
from fencepost.harness.results.debugger.what_if import spec_with_setting
from fencepost.harness.results.runs.replay import first_difference, stored_spec
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.spec.plugins.plugin import Plugin
from fencepost.harness.spec.run_spec import RunSpec, inspected
from fencepost.harness.spec.whole_kafka import Inspection
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.histories.user_rule import require_code


class WholeKafkaReruns:
    """Implements the debugger's `Reruns` for a stored run. Its methods raise FencepostError."""

    def __init__(
        self,
        run_directory: Path,
        events: Sequence[Event],
        plugins: Sequence[Plugin],
        code: KafkaCode | None,
        home: Path | None,
    ) -> None:
        self._run_directory, self._events = run_directory, events
        self._plugins, self._code, self._home = plugins, code, home
        self._messages: Sequence[WireMessage] | None = None

    @property
    def _spec(self) -> RunSpec:
        spec = stored_spec(self._run_directory).with_kafka_home(self._home)
        return spec.with_plugins(self._plugins).with_kafka_code(self._code)

    def messages(self, watch: ProgressListener) -> Sequence[WireMessage]:
        if self._messages is None:
            spec = inspected(self._spec, Inspection(lists_messages=True))
            again = engine_of(spec).repeat(spec, watch=watch)
            if (difference := first_difference(list(self._events), list(again.events))) is not None:
                why = again.crash or f"it differs from event {difference} on"
                raise InputError(f"messages: they come from a replay, but {why}; `fencepost replay` says more")
            self._messages = again.messages
        return self._messages

    def without_fault(self, index: int, watch: ProgressListener) -> RunResult:
        return _checked(without_fault(self._spec, index), watch)

    def with_setting(self, name: str, value: str, watch: ProgressListener) -> RunResult:
        spec = spec_with_setting(self._spec, name, value)
        spec = replace(spec, sources={**spec.sources, name: "what-if"})
        if fate := next((fate for fate in engine_of(spec).fates(spec) if name in fate.names), None):
            raise InputError(f"{name}: whole Kafka would not get this value; it is {fate.reason}")
        return _checked(spec, watch)


def _checked(spec: RunSpec, watch: ProgressListener) -> RunResult:
    """The changed run need not fail as its schedule expects, and is not compared with a patch's baseline."""
    require_code(spec.user_rules, "what-if")
    return engine_of(spec).perform(replace(spec, expects_failure=False), is_one_of_many=True, watch=watch).concluded()
