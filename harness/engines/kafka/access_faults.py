"""The faults of single reads and writes, which `jvm/core/AccessFault.java` carries out."""

from typing import NamedTuple

from fencepost.harness.engines.kafka.jvm.virtual_jvm import FileChanged, VirtualJvm
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.histories import vocabulary as ev
from fencepost.model.kernel.disk import BROKEN
from fencepost.nemesis.core.cluster import AccessFault

#: By log, the name of its folder. Any other log's folder has the log's own name.
_FOLDERS = {"zookeeper-log": "version-2"}


class _Waiting(NamedTuple):
    """A fault that has hit nothing yet, and the index of its event."""

    fault: AccessFault
    event: int


class JvmAccessFaults:
    """Implements the nemesis's `AccessFaults`."""

    def __init__(self, jvm: VirtualJvm, recorder: RunRecorder) -> None:
        self._jvm, self._recorder = jvm, recorder
        #: By the fault's position in the schedule, and its node.
        self._waiting: dict[tuple[int, int], _Waiting] = {}

    def begin(self, index: int, fault: AccessFault) -> None:
        event = self._recorder.fault_under_way
        assert event is not None
        self._recorder.amend_fault(event, f"no {fault.access} met it")
        self._waiting[index, fault.node] = _Waiting(fault, event)
        folder = _FOLDERS.get(fault.log or "", fault.log or "")
        self._jvm.begin_access_fault(fault.node, index, fault.access, folder, fault.first, fault.times, fault.delay_us)

    def end(self, index: int, node: int) -> bool:
        self._jvm.end_access_fault(node, index)
        return self._waiting.pop((index, node), None) is None

    def take_hit(self, hit: FileChanged) -> None:
        """Take note of the first access that a fault has hit."""
        fault, event = self._waiting.pop((hit.number, hit.host))
        self._recorder.amend_fault(event, None)
        if fault.access == "write":
            self._recorder.observe(0, ev.DiskFailed.F, hit.host, hit.path, {"failure": BROKEN}, None, None)
