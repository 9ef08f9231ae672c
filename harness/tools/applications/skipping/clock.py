"""The clock of `--skip-waits`, which saves the time that a tested application spends asleep.

The simulated cluster's thread moves the clock while it waits in `select`, so its own work takes no time:

- If a wait is not understood, or a server outside the run owes an answer, the clock runs at the real rate.
- A database that the run has started takes its time of day from the clock, which does not jump while that works.
- Otherwise, while a thread can run, it follows the CPU time of the threads. So waiting for a CPU takes no time.
- When all sleep, it jumps to the next deadline. Bytes on loopback wake their reader as they are sent.
"""

import contextlib
import os
import re
import selectors
import socket
import threading
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping

from fencepost.harness.runtime.clock import Clock, Ready
from fencepost.harness.tools.applications.skipping.alarms import AlarmEvent, Alarms
from fencepost.harness.tools.applications.skipping.blocking import unknown_call, why_real_time
from fencepost.harness.tools.applications.skipping.page import NEVER, VARIABLE, WALL_VARIABLE, Page, Port, new_page
from fencepost.harness.tools.applications.skipping.threads import ASLEEP, RunThreads, Thread

#: The pause between two looks at a busy thread grows from this by this factor. It is waited for up to the last.
_SHORTEST_NAP_S, _NAP_GROWTH, _LONGEST_WAIT_NS = 0.00003, 3, 3_000_000
_REAL_RATE_NAP_S = 0.001
#: How often the waits are examined if the threads are never all asleep.
_REVIEW_NS = 20_000_000
#: The rest of another server's answer may come this long after its first part.
_CONTACT_NS = 1_000_000_000
#: The clock stands still for at most this long, so that a thread which hangs in the kernel meets the run's timeouts.
_LONGEST_STANDSTILL_NS = 20_000_000_000
#: The clock moves by at most this much without a look at all threads, in case the library misses that one was woken.
_ALONE_NS = 100_000_000
#: The cluster runs for at most this long without a look, in case something outside the run has woken a thread.
_QUIET_NS = 1_000_000_000
_OWN_WAIT = "Fencepost waited for a command"


class SkippingClock(Clock):
    """A clock that jumps to the next deadline whenever all threads of a run sleep.

    It applies to the calling thread, and to all threads and programs that are started from now on.

    library: the path of the compiled library.
    real_rate_ns: for how long it has run at the real rate, by the reason.
    called_ports: once it is closed, those of the servers outside the run to which a program has connected.
    mark: the environment variable that every command of the run must have, even one that is not put on the clock.
    """

    def __init__(self, library: str) -> None:
        self._page: Page | None
        self._page, file = new_page()
        self._files = [file]
        if re.search(r"[\s:]", library):  # LD_PRELOAD has no quotes
            self._files.append(os.open(library, os.O_RDONLY))
            library = f"/proc/{os.getpid()}/fd/{self._files[-1]}"
        self._library, self.mark = library, {VARIABLE: f"/proc/{os.getpid()}/fd/{file}"}
        self._began_ns = self._page.floor_ns = time.monotonic_ns()
        self._epoch_ns = self._page.epoch_ns = time.time_ns() - self._began_ns
        self._page.lead_ns, self._final_lead_ns = NEVER, 0
        self._alarms = Alarms(self.monotonic_ns)
        self.real_rate_ns = Counter[str]()
        self.called_ports: set[int] = set()
        threads = RunThreads(self._page, f"{VARIABLE}={self.mark[VARIABLE]}".encode())
        self._mover: _Mover | None = _Mover(self._page, threads, self._alarms, self.real_rate_ns)

    def for_database(self) -> Mapping[str, str]:
        assert self._page is not None
        self._page.lead_ns = 0  # nobody moves the clock while the database starts
        return {"LD_PRELOAD": self.with_clock({})["LD_PRELOAD"], WALL_VARIABLE: self.mark[VARIABLE]}

    def on_dependencies(
        self, owes_answer: Callable[[], bool], databases: Collection[int] = (), ports: Iterable[int] = ()
    ) -> None:
        """Declare the processes that were started so far to be dependencies, and not programs under test.

        owes_answer: returns whether a call to a dependency is under way. Only then do they keep the clock from jumping.
        databases: the process ids of the dependencies that call no further server. When all threads of such a database
            sleep, it has finished its answer.
        ports: the ports of those databases' proxies.
        """
        assert self._mover is not None
        assert self._page is not None
        self._page.floor_ns = self.monotonic_ns()
        self._page.lead_ns = NEVER
        for port in ports:
            self._page.ports[port] = Port.OF_SERVER
        self._mover.threads.leave_out_running(databases)
        self._mover.owes_answer = owes_answer

    def stop_jumping(self) -> None:
        """Let the clock run at the real rate from now on."""
        if (mover := self._mover) is not None:
            mover.is_ending = True

    @property
    def real_share(self) -> float:
        return self.real_rate_ns.total() / (time.monotonic_ns() - self._began_ns)

    @property
    def unskipped_ns(self) -> int:
        return self.real_rate_ns.total()

    def monotonic_ns(self) -> int:
        page = self._page
        return time.monotonic_ns() + self._final_lead_ns if page is None else _now_ns(page)

    def time_ns(self) -> int:
        return self.monotonic_ns() + self._epoch_ns

    def sleep(self, seconds: float) -> None:
        self.new_event().wait(seconds)

    def new_event(self) -> threading.Event:
        return AlarmEvent(self._alarms)

    @contextlib.contextmanager
    def limiting(self, connection: socket.socket, timeout_s: float) -> Iterator[None]:
        """Raise TimeoutError if the block lasts this long. A socket's own timeout would count real time."""
        is_late = threading.Event()

        def give_up() -> None:
            is_late.set()
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

        with self._alarms.after(timeout_s, give_up):
            yield
        if is_late.is_set():
            raise TimeoutError("timed out")

    def select(self, selector: selectors.BaseSelector, timeout_s: float) -> Ready:
        assert self._mover is not None
        return self._mover.move(selector, self.monotonic_ns() + round(timeout_s * 1e9))

    def jump_quietly(self, end_ns: int) -> bool:
        return self._mover is not None and self._mover.jump_quietly(end_ns)

    def with_clock(self, variables: Mapping[str, str]) -> Mapping[str, str]:
        """Return these environment variables, and those that preload the clock library into a program."""
        others = variables.get("LD_PRELOAD", os.environ.get("LD_PRELOAD"))
        return {**variables, **self.mark, "LD_PRELOAD": ":".join(filter(None, (others, self._library)))}

    def on_port(self, number: int) -> None:
        """Note a port of the simulated cluster, so that the library does not take it for a server outside the run."""
        if (page := self._page) is not None:
            page.ports[number] = Port.OF_CLUSTER

    def on_connection(self, connection: socket.socket) -> None:
        """Note an accepted connection.

        The clock must not jump while a client without the clock library is connected.
        """
        if (mover := self._mover) is not None:
            with contextlib.suppress(OSError):
                mover.strangers[connection] = connection.getpeername()[1]

    def close(self) -> None:
        if self._page is None or self._mover is None:
            return
        self._final_lead_ns = self._page.lead_ns = self.monotonic_ns() - time.monotonic_ns()
        self.called_ports = {match.start() for match in re.finditer(bytes([Port.CALLED]), bytes(self._page.ports))}
        self._mover.threads.close()
        self._page = self._mover = None  # the memory is unmapped with the last reference
        self._alarms.close()
        for file in self._files:
            os.close(file)


def _now_ns(page: Page) -> int:
    """Return the clock's monotonic time.

    `floor_ns` is how far Fencepost has moved it, and `latest_ns` the latest time that a program has read. At the real
    rate it is `lead_ns` ahead of the machine's clock; otherwise that field is NEVER.
    """
    lead_ns = page.lead_ns
    now_ns: int = max(page.floor_ns, page.latest_ns, 0 if lead_ns == NEVER else time.monotonic_ns() + lead_ns)
    return now_ns


class _Mover:
    """Advances the clock of `--skip-waits`, and wakes the threads whose deadlines have come.

    strangers: the connections that are not known to come from a program on the clock, each with the client's port.
    owes_answer: whether a call to a dependency, such as a database, is under way.
    is_ending: the clock must not jump any more.
    """

    def __init__(self, page: Page, threads: RunThreads, alarms: Alarms, real_rate_ns: Counter[str]) -> None:
        self._page, self.threads, self._alarms, self._real_rate_ns = page, threads, alarms, real_rate_ns
        self.strangers: dict[socket.socket, int] = {}
        self.owes_answer: Callable[[], bool] = lambda: False
        self.is_ending = False
        #: Why the clock runs at the real rate, or None.
        self._reason: str | None = None
        #: In real time: the last `_account`, the last examination of the waits, and the last work or idle moment.
        self._looked_ns = self._reviewed_ns = self._moved_ns = time.monotonic_ns()
        self._cpu_ns = self._own_cpu_ns = 0
        #: `_own_cpu_ns` when the databases were last seen asleep.
        self._served_cpu_ns = 0
        #: The machine's newest thread when the list of ours was last known to be complete.
        self._newest_id = b""
        #: The thread that was woken while all others slept, and the time by which those need another look.
        self._alone: Thread | None = None
        self._trusted_until_ns = 0
        #: The next deadline, if all threads still slept when `move` returned; otherwise 0.
        self._quiet_until_ns = 0
        #: Whether the cluster has woken none of them since.
        self._is_quiet = False

    def jump_quietly(self, end_ns: int) -> bool:
        """Jump to this time without reading /proc, if all threads are known to sleep beyond it.

        Return whether it did.
        """
        if not self._quiet_until_ns or self.is_ending:
            return False
        self._is_quiet = end_ns >= self._quiet_until_ns
        if not self._is_quiet:
            self._page.floor_ns = max(self._page.floor_ns, end_ns)
        return not self._is_quiet

    def move(self, selector: selectors.BaseSelector, end_ns: int) -> Ready:
        """Move the clock until a socket is ready, or until this time."""
        page = self._page
        while True:
            worked_ns = self._account()
            # With input waiting, the clock cannot jump, whatever the threads do.
            ready = selector.select(0)
            is_trusted = not ready and self._is_still_idle()
            sleepers, alarm_ns, others_ns = self._deadlines()
            is_idle = is_trusted = is_trusted and min(end_ns, others_ns) < self._trusted_until_ns
            if not (is_trusted or ready) and self._reason is None and self._is_idle():
                ready = selector.select(0)  # the last thread may have written before it fell asleep
                is_idle, (sleepers, alarm_ns, others_ns) = not ready, self._deadlines()
            if not is_idle and self._looked_ns > self._reviewed_ns + _REVIEW_NS:
                self._review()
            next_ns, self._is_quiet = min(end_ns, others_ns), False
            if self._reason is None:
                page.floor_ns = max(page.floor_ns, next_ns if is_idle else min(next_ns, page.floor_ns + worked_ns))
            now_ns = _now_ns(page)
            if next_ns <= now_ns:
                page.floor_ns = now_ns
                if not is_trusted:
                    self._trusted_until_ns = min(alarm_ns, now_ns + _ALONE_NS) if is_idle else 0
                self._wake(sleepers, now_ns, end_ns)
                if alarm_ns <= now_ns:
                    self._alarms.ring(now_ns)
            if ready or end_ns <= now_ns:
                page.alone_until_ns = 0
                self._quiet_until_ns = min(others_ns, now_ns + _QUIET_NS) if is_idle and others_ns > now_ns else 0
                return ready
            if self._reason is None:
                self._await_sleep(selector, min(next_ns - now_ns if next_ns > now_ns else NEVER, _LONGEST_WAIT_NS))
            else:
                selector.select(_REAL_RATE_NAP_S)

    def _deadlines(self) -> tuple[list[tuple[int, Thread]], int, int]:
        """Return the programs' sleeping threads, Fencepost's own next deadline, and the earliest deadline of all."""
        sleepers, alarm_ns = self.threads.sleepers(), self._alarms.next_ns()
        return sleepers, alarm_ns, min([alarm_ns, *[due_ns for due_ns, _ in sleepers]])

    def _await_sleep(self, selector: selectors.BaseSelector, most_ns: int) -> None:
        """Wait until the thread that was last busy sleeps, or a socket is ready.

        That is cheaper than polling all threads.
        """
        nap_s, end_ns = _SHORTEST_NAP_S, time.monotonic_ns() + most_ns
        while True:
            if nap_s < _REAL_RATE_NAP_S:
                time.sleep(nap_s)  # a selector counts in milliseconds
            elif selector.select(nap_s):
                return
            if not self.threads.is_suspect_busy() or time.monotonic_ns() > end_ns:
                return
            nap_s *= _NAP_GROWTH

    def _is_still_idle(self) -> bool:
        """Return whether all threads are known to be still asleep, without checking each of them again.

        That is so if none has run since the last full check. It is also so if a single thread has run, has woken no
        other, and sleeps again. This saves a full check at each tick of a short timer.
        """
        if self._is_quiet:
            return True
        page, alone = self._page, self._alone
        if alone is None or not (page.alone_until_ns and alone.is_booked and alone.state() == ASLEEP):
            return False
        return bool(page.alone_until_ns)

    def _wake(self, sleepers: list[tuple[int, Thread]], now_ns: int, end_ns: int) -> None:
        """Wake the programs' threads that are due.

        A single one may then skip its own waits, up to `alone_until_ns`. The library resets that field to 0 at any call
        that could wake another thread.
        """
        due = [(due_ns, thread) for due_ns, thread in sleepers if due_ns <= now_ns]
        self._page.alone_until_ns = 0
        if len(due) == 1:
            others_ns = [due_ns for due_ns, _ in sleepers if due_ns > now_ns]
            self._alone = due[0][1]
            self._page.alone_tid = self._alone.tid
            self._page.alone_until_ns = min([self._trusted_until_ns, end_ns, *others_ns])
        for due_ns, thread in due:
            self.threads.wake(thread, due_ns)

    def _account(self) -> int:
        """Return the CPU time that the run's threads have used since the last call.

        Ours count too. Otherwise a program that prints faster than we read would never reach a timeout.
        """
        real_ns, cpu_ns, own_cpu_ns = time.monotonic_ns(), self.threads.programs_cpu_ns(), self.threads.own_cpu_ns()
        passed_ns, worked_ns = real_ns - self._looked_ns, cpu_ns - self._cpu_ns + max(0, own_cpu_ns - self._own_cpu_ns)
        self._looked_ns, self._cpu_ns, self._own_cpu_ns = real_ns, cpu_ns, own_cpu_ns
        if self._reason is not None:
            self._real_rate_ns[self._reason] += passed_ns
        if worked_ns:
            self._moved_ns = real_ns
        return min(worked_ns, passed_ns)

    def _is_idle(self) -> bool:
        """Return whether all threads sleep, each until a known deadline or until another thread of the run wakes it."""
        threads = self.threads
        if threads.is_busy():
            return False
        newest_id = threads.newest_id()
        # Some thread has started on the machine. `find` returns whether the run's threads have changed.
        if newest_id != self._newest_id and threads.find():
            return False
        # A database that has just fallen asleep may have woken its proxy.
        if self._has_called() and (self._is_database_busy() or threads.is_busy()):
            return False
        reason = self._why_real_time() or self._why_leader_waits()
        # The threads were not seen at one moment. One may have woken another before it fell asleep.
        if (threads.programs_cpu_ns(), threads.own_cpu_ns()) != (self._cpu_ns, self._own_cpu_ns):
            return False
        self._newest_id, self._reviewed_ns, self._moved_ns = newest_id, self._looked_ns, self._looked_ns
        if reason is not None:
            self._set_reason(reason)
            return False
        for process in threads.programs.values():
            process.understood_cpu_ns = process.cpu_ns
        return True

    def _has_called(self) -> bool:
        """Whether a database may have got a query since it last slept. Each query passes the proxy's thread."""
        return self.threads.has_databases and self._own_cpu_ns != self._served_cpu_ns

    def _is_database_busy(self) -> bool:
        if self.threads.is_database_busy():
            return True
        self._served_cpu_ns = self._own_cpu_ns
        return False

    def _review(self) -> None:
        """Decide again whether the clock must run at the real rate, without waiting until all threads sleep."""
        self._reviewed_ns = self._looked_ns
        if self.threads.newest_id() != self._newest_id:
            self.threads.find()
        is_stuck = self._looked_ns > self._moved_ns + _LONGEST_STANDSTILL_NS and self.threads.is_busy()
        self._set_reason(self._why_real_time() or ("a thread neither ran nor slept" if is_stuck else None))

    def _why_real_time(self) -> str | None:
        page, now_ns = self._page, _now_ns(self._page)
        if self.is_ending:
            return "Fencepost stopped the servers of the run"
        if self.owes_answer():
            return "a dependency owed an answer"
        if self._has_called() and self.threads.is_database_busy():
            return "a database was working"
        for process in self.threads.programs.values():
            if (reason := why_real_time(process, now_ns)) is not None:
                return reason
        if now_ns < page.contact_ns + _CONTACT_NS:
            return "a program talked to another server"
        for connection, port in list(self.strangers.items()):
            # The library marks the ports from which its programs connect. A closed socket has the number -1.
            if page.ports[port] != Port.OF_CLIENT and connection.fileno() >= 0:
                return "a client was connected that is not on the clock"
            del self.strangers[connection]
        return None

    def _why_leader_waits(self) -> str | None:
        """Return a reason if the thread that created the clock is in a wait that real time may end."""
        leader = self.threads.leader
        return _OWN_WAIT if leader is not None and unknown_call(leader) else None

    def _set_reason(self, reason: str | None) -> None:
        """Switch the clock to the real rate for this reason, or back to jumping for None. Its time stays continuous."""
        if (reason is None) != (self._reason is None):
            now_ns = self._page.floor_ns = _now_ns(self._page)
            self._page.alone_until_ns = 0
            self._page.lead_ns = NEVER if reason is None else now_ns - time.monotonic_ns()
        self._reason = reason
