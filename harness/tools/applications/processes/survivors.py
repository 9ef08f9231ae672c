"""Checks that the signals of faults reach the Kafka client of an instance, in real time.

A signal goes to the process group of the command. A launcher such as `docker run` has its client elsewhere. The
evidence comes from the client's TCP connections, so it does not depend on the requests that the client uses.

- The kernel closes the connections of a killed process. So the cluster's end of each is kept open after a kill, without
  responses. A connection that is still open when the group is gone belongs to a survivor.
- A paused client is silent, but so is one that waits for a response. So each connection must belong to the group. Where
  the system does not show that, a request that comes after the sockets were drained reveals the client.
- If the instance has no connection at a fault, its other connections show whether its client runs in the group.
- With the user's own command for a fault, the client may be anywhere. It must still disconnect, or stand still.

A *survivor* is a client that outlives the kill of its instance. A `Signalled` is one fault for one instance, and its
`miss` says why it did not hit. The `Holder` of a connection says who has its other end: the command's process group, a
process outside that, or the test itself.
"""

import contextlib
import socket
import time
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from fencepost.harness.runtime.process_table import is_group_alive
from fencepost.harness.tools.applications.processes.command import Controls
from fencepost.harness.tools.applications.processes.signalled import Miss, Signalled
from fencepost.harness.tools.applications.processes.socket_holders import (
    Holder,
    group_holding,
    holder_of,
    is_seen_running,
)
from fencepost.harness.wire.server import WireServer

#: A client may outlive its group for this long, for example until the death of its parent kills it.
_GRACE_S = 0.5
#: On a busy machine, a killed process may take this long to exit, and a process this long to stop all its threads.
_EXIT_S, _STOP_S = 10.0, 1.0
_READ_BYTES, _MOST_READS = 1 << 20, 64


@dataclass(slots=True, eq=False)
class _Kill:
    """A kill of an instance, whose connections are watched to see whether the client has really died.

    has_process: the group got SIGKILL.
    latest_s: until when the group may take to exit.
    held: duplicates of the cluster's sockets, which keep the connections open.
    deadline_s: when a connection that is still open counts as a survivor's.
    has_closed: a connection has been closed.
    """

    fault: Signalled
    group: int
    has_process: bool
    latest_s: float
    deadline_s: float
    held: list[socket.socket] = field(default_factory=list)
    has_closed: bool = False


@dataclass(slots=True)
class _Pause:
    """A pause of an instance that has not ended yet.

    is_drained: the cluster has read all that the client had sent before it.
    """

    fault: Signalled
    began_s: float
    is_drained: bool = False


class SurvivorWatch:
    """Watches an instance's connections, to see whether kills and pauses reach its client. Hold the cluster's lock.

    mark: the variable that the program's processes have in their environment.
    controls: the user's commands that are run beside the signals.
    """

    def __init__(self, server: WireServer, instance: int, mark: bytes, controls: Controls) -> None:
        self._server, self._instance, self._mark, self._controls = server, instance, mark, controls
        self._group: int | None = None
        self._holders = WeakKeyDictionary[socket.socket, Holder]()
        self._kills: list[_Kill] = []
        #: The kill after which no new process has been started.
        self._down: _Kill | None = None
        self._pause: _Pause | None = None
        #: The pauses that found no connection of the program.
        self._unseen: list[Signalled] = []
        #: Who has had the connections that were examined. A lookup takes milliseconds, so few are.
        self._seen: set[Holder] = set()
        self._examines_next = True

    @property
    def group(self) -> int | None:
        """The process group of the instance, once it has one."""
        return self._group

    def on_start(self, group: int) -> None:
        """Note that the instance has a new process."""
        self._group = group

    def before_start(self) -> None:
        """Note that connections may belong to a new process from now on."""
        self._down = self._group = self._pause = None

    def stop_holding(self) -> None:
        """Stop keeping the connections of a killed instance open, because the run ends."""
        self._down = None

    def on_kill(self, fault: Signalled, has_process: bool) -> None:
        """Note that the instance's host has stopped. The cluster has not yet closed its sockets.

        has_process: the group gets SIGKILL now. Otherwise it has ended, for example after SIGTERM.
        """
        if self._group is None or self._down is not None:
            return
        now_s = self._server.monotonic_s()
        self._down = _Kill(fault, self._group, has_process, now_s + _EXIT_S, now_s + _GRACE_S)
        self._pause, self._examines_next = None, True
        self._kills.append(self._down)
        for connection in self._server.sockets_of(self._instance):
            self.on_connection(connection)

    def on_pause(self, fault: Signalled) -> None:
        """Note that the process group has got SIGSTOP, and check that the Kafka client is in that group."""
        self._pause = _Pause(fault, self._server.monotonic_s())
        if self._controls.pause is not None:
            self._check_own_pause(fault)
            return
        holders = set(map(self._holder, self._server.sockets_of(self._instance)))
        if Holder.OUTSIDE in holders:
            fault.miss = Miss.NOT_REACHED
        elif Holder.GROUP not in holders:
            self._unseen.append(fault)
            self._examines_next = True

    def on_resume(self) -> None:
        """Note that the process group has got SIGCONT."""
        self._pause = None

    def on_connection(self, connection: socket.socket) -> None:
        """Keep a killed instance's connection open on our side, to see whether its client closes it."""
        kill = self._down
        if kill is not None and kill.fault.miss is None:
            with contextlib.suppress(OSError):
                kill.held.append(connection.dup())
            kill.deadline_s = self._server.monotonic_s() + _GRACE_S

    def on_data(self, connection: socket.socket) -> None:
        """Note that a client has sent bytes, which a paused client cannot do."""
        if self._group is None or self._down is not None or not (self._examines_next or self._pause):
            return
        holder = self._holder(connection)
        if holder not in (Holder.TEST, Holder.GONE):
            self._seen.add(holder)
            self._examines_next = holder is Holder.UNKNOWN
        if holder is Holder.OUTSIDE and self._controls.pause is not None:
            # The user's own command may pause a client outside the group, so only late data counts against it.
            holder = Holder.UNKNOWN
        pause = self._pause
        is_unknown = holder in (Holder.UNKNOWN, Holder.GONE)
        if pause is not None and (holder is Holder.OUTSIDE or (is_unknown and pause.is_drained)):
            pause.fault.miss = Miss.NOT_REACHED

    def look(self) -> None:
        """Check whether killed clients have closed their connections, and whether a paused one has fallen silent."""
        for kill in self._kills:
            if kill.held:
                self._check(kill)
        pause = self._pause
        if pause is not None and not pause.is_drained and self._server.monotonic_s() > pause.began_s + _STOP_S:
            pause.is_drained = not any(map(_has_unread, self._server.sockets_of(self._instance)))

    @property
    def needs_looks(self) -> bool:
        """Whether a kill or a pause still needs polling to show that it has reached the client. This needs no lock."""
        pause = self._pause
        return self._down is not None or self.is_waiting or (pause is not None and not pause.is_drained)

    @property
    def is_waiting(self) -> bool:
        """Whether a connection of a killed instance is still open, so that its client may have survived."""
        return any(kill.held for kill in self._kills)

    @property
    def is_connected(self) -> bool:
        """Whether a connection is open that is not the test's own."""
        return any(
            self._holder(connection) is not Holder.TEST for connection in self._server.sockets_of(self._instance)
        )

    def miss_of(self, fault: Signalled) -> Miss | None:
        """Return why a fault is not known to have hit the client, by the evidence so far."""
        kills = [kill for kill in self._kills if kill.fault is fault]
        if fault.miss is not None:
            return fault.miss
        if any(kill.held for kill in kills):
            return Miss.UNDECIDED
        if not self._seen:
            return Miss.NEVER_CONNECTED
        # The fault itself showed nothing. It counts as missed if the client was seen outside the group at another time.
        has_no_evidence = any(kill.has_process and not kill.has_closed for kill in kills)
        is_unseen = fault in self._unseen or (has_no_evidence and self._controls.kill is None)
        return Miss.NOT_REACHED if is_unseen and Holder.OUTSIDE in self._seen else None

    def close(self) -> None:
        """Stop watching the instance's connections."""
        self._server.watchers[self._instance].remove(self)

    def _check_own_pause(self, fault: Signalled) -> None:
        """Check that the user's `pause` command has stopped the client, and else mark the fault as missed."""
        outside = [
            connection
            for connection in self._server.sockets_of(self._instance)
            if self._holder(connection) is Holder.OUTSIDE
        ]
        deadline_s = time.monotonic() + _STOP_S
        while any(map(is_seen_running, outside)):
            if time.monotonic() > deadline_s:
                fault.miss = Miss.NOT_REACHED
                return
            time.sleep(_STOP_S / 20)

    def _holder(self, connection: socket.socket) -> Holder:
        if self._group is None:
            return Holder.UNKNOWN
        if connection not in self._holders:
            self._holders[connection] = holder_of(connection, self._group, self._mark)
        return self._holders[connection]

    def _check(self, kill: _Kill) -> None:
        # The order matters: a group that is gone now has closed its connections before they are read below.
        now_s = self._server.monotonic_s()
        if now_s < kill.latest_s and is_group_alive(kill.group):
            kill.deadline_s = now_s + _GRACE_S
        for connection in list(kill.held):
            is_closed = _drain(connection)
            kill.has_closed |= is_closed
            if not is_closed and connection not in self._holders:
                self._holders[connection] = holder_of(connection, kill.group, self._mark)
            if is_closed or self._holders[connection] is Holder.TEST:
                kill.held.remove(connection)
                connection.close()
        if kill.held and now_s > kill.deadline_s:
            kill.fault.miss = Miss.SURVIVED
            _release(kill)


def instance_holding(server: WireServer, connection: socket.socket, called: int) -> int:
    """Return the number of the instance whose process has opened this connection.

    called: the instance for which the cluster has opened the port. Another instance can connect to it if services share
        an address. `called` is returned if the operating system does not show the client's process.
    """
    groups = {
        watch.group: number
        for number, watches in server.watchers.items()
        for watch in watches
        if number is not None and isinstance(watch, SurvivorWatch) and watch.group is not None
    }
    if not server.watchers.get(called) or set(groups.values()) <= {called}:
        return called
    group = group_holding(connection, list(groups))
    server.has_unseen_clients |= group is None
    return groups.get(group or 0, called)


def _release(kill: _Kill) -> None:
    while kill.held:
        kill.held.pop().close()


def _drain(connection: socket.socket) -> bool:
    """Discard what the client has sent, and return whether it has closed the connection."""
    try:
        return any(not connection.recv(_READ_BYTES) for _ in range(_MOST_READS))
    except BlockingIOError:
        return False
    except OSError:
        return True


def _has_unread(connection: socket.socket) -> bool:
    try:
        return bool(connection.recv(1, socket.MSG_PEEK))
    except OSError:
        return False
