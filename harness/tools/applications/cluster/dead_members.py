"""Removes the group members of processes that have ended, as an administrator can with LeaveGroup (KIP-345).

Their group then need not wait for a session timeout. A static member stays, because its next process takes its place.
"""

import contextlib
from collections.abc import Iterable

from fencepost.harness.tools.applications.cluster.topic_access import ask_broker, string
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.histories.vocabulary import AppAssignment

_LEAVE_GROUP = (13, 0)
#: The last requests of a process are handled within this time, as those of a member.
_AFTER_END_US = 1_000_000


class DeadMembers:
    """Sends one LeaveGroup for each member whose process has ended.

    If a fault makes that request fail, the member's session expires as usual.
    """

    def __init__(self, server: ClusterServer) -> None:
        self._server = server
        self._handled: set[tuple[int, int]] = set()

    def remove(self, supervisors: Iterable[Supervisor]) -> None:
        """Remove the group members of the processes that have ended since the last call."""
        execution = self._server.execution
        for instance, ended_us in {end for supervisor in supervisors for end in supervisor.ends} - self._handled:
            if execution.cluster.now_us < ended_us + _AFTER_END_US:
                continue
            self._handled.add((instance, ended_us))
            members = {
                (event.key, event.member)
                for event in execution.recorder.events
                if isinstance(event, AppAssignment) and event.instance == instance and event.time_us <= ended_us
            }
            for coordinator, group, member in self._dynamic_among(members):
                with contextlib.suppress(OSError):
                    ask_broker(self._server, coordinator, _LEAVE_GROUP, string(group) + string(member))

    def _dynamic_among(self, members: set[tuple[str, str]]) -> list[tuple[int, str, str]]:
        """Return the coordinator, the group and the id of each of these members that is present and not static."""
        with self._server.locked() as execution:
            return [
                (broker_id, group.group_id, member_id)
                for broker_id, broker in execution.cluster.running_brokers().items()
                for _, group in broker.coordinator.served()
                for member_id in group.members
                if (group.group_id, member_id) in members and member_id not in group.static_members.values()
            ]
