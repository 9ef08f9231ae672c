"""What Kafka's code has done in one run, in all of its parts."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.java.kafka_code.class_files import was_rebuilt
from fencepost.harness.java.kafka_code.findings import CodeFindings, DifferentDecision, JavaException
from fencepost.harness.java.kafka_code.jvm import BridgeError
from fencepost.harness.java.kafka_code.measurement import Measurement
from fencepost.harness.java.kafka_code.part import Act
from fencepost.histories.header import Header


class Frame(NamedTuple):
    """A frame of a Java stack."""

    file: str
    method: str
    line: int

    def __str__(self) -> str:
        return f"{self.method} ({self.file}:{self.line})"


def frames_in(described: Mapping[str, Any]) -> list[str]:
    """Return the frames in a result of `Bridge.described`."""
    return [str(Frame(*frame)) for frame in described["frames"]]


class CodeActivity:
    """The account of one run. The simulation shares it among its nodes.

    differences: the time of each decision in which the patch differed from its baseline, with the affected objects.
    has_diverged: a part with its own state has differed, so its later differences are not known.
    acts: those of known flaws, if the run traces them.
    missed_stop: the first exception that would have ended a process, and that the history does not show.
    queues: for each controller, what runs the calls that its process has queued.
    slowed_nodes: those whose busy loop was slowed down.
    """

    def __init__(self) -> None:
        self.decisions = 0
        self.differences: list[tuple[int, set[str]]] = []
        self.has_diverged = False
        self.acts: list[Act] = []
        self.missed_stop: JavaException | None = None
        self.queues: dict[int, Callable[[], None]] = {}
        self.slowed_nodes: set[int] = set()
        self._first_difference: DifferentDecision | None = None
        self._exceptions: dict[object, JavaException] = {}

    def start(self, code: KafkaCode, packages: Iterable[str]) -> None:
        """Find the JVMs, before any node starts. packages: those of the code's parts. Raises InputError."""
        self.code, self.measurement = code, Measurement(code, packages)

    @property
    def findings(self) -> CodeFindings:
        """The findings so far, without the comparison of broken rules."""
        exceptions = list(self._exceptions.values())
        return CodeFindings(self._first_difference, exceptions, slowed_nodes=sorted(self.slowed_nodes))

    def note_difference(self, difference: DifferentDecision, objects: set[str]) -> None:
        """Note that the patch and its baseline have decided differently about these objects."""
        self.differences.append((difference.time_us, objects))
        self._first_difference = self._first_difference or difference

    def note_exception(self, exception: JavaException) -> None:
        """Keep an exception if it is the first from its place in the source."""
        self._exceptions.setdefault((*exception.frames[:1], exception.is_new), exception)

    def in_header(self) -> Header:
        """Run each controller's queued calls, and return the header fields for the run so far. Raises BridgeError."""
        for catch_up in self.queues.values():
            catch_up()
        for build in filter(None, (self.code.build, self.code.baseline)):
            if was_rebuilt(build):
                raise BridgeError(f"{build.name} was rebuilt or removed during the test; repeat the command")
        own = Header(
            kafka_findings=self.findings.to_data(),
            kafka_decisions=self.decisions,
            different_decisions=len(self.differences) if self.code.baseline else None,
        )
        return own.updated(self.measurement.in_header())
