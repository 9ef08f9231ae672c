"""Runs the simulated cluster and the application's processes in lockstep, for `--virtual-time`.

It takes the place of `WireServer`, which uses sockets and real time. Here each process is a *guest*: its clock and its
connections are replaced, and it exchanges messages with this server. In a *step*, a guest gets the time and its inbox,
and runs until it waits again. Its *pace* gives small random delays, so that the seed varies the order of events. A
*sleeper* is Fencepost's own background work, such as the writing of input.

`sleep` is the main loop, and nothing happens between its calls. It runs a guest that is due, or else a sleeper that is
due, or else the cluster. So only one of them runs at any moment, and virtual time passes only while all processes wait.
"""

import contextlib
import signal
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from itertools import count

from fencepost.harness.tools.applications.virtual.guest import channel
from fencepost.harness.tools.applications.virtual.guest.channel import Message
from fencepost.harness.tools.applications.virtual.pace import Pace
from fencepost.harness.tools.applications.virtual.process import GuestProcess
from fencepost.harness.tools.applications.virtual.sleeper import Sleeper
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.harness.wire.security.tls import Authority
from fencepost.harness.wire.server import Lag
from fencepost.model.kernel.randomness import Stream

_NEVER_US = 1 << 62


@dataclass(slots=True, eq=False)
class Guest:
    """An application's process in virtual time, with its pending messages and its connections.

    seed: that of all its randomness.
    on_message: gets the messages that are not about time or connections.
    due_us: when it runs next.
    inbox: the messages that it then gets.
    notes: those that do not wake it up.
    connections: the gateway's number of each open connection, by its own.
    """

    process: GuestProcess
    instance: int
    seed: str
    on_message: Callable[[Message], None]
    pace: Pace
    due_us: int
    inbox: list[Message] = field(default_factory=list)
    notes: list[Message] = field(default_factory=list)
    connections: dict[int, int] = field(default_factory=dict)
    is_started: bool = False
    is_paused: bool = False


class VirtualServer:
    """Runs the cluster and the application's processes in turns.

    watchers: are called after a process has ended, and after `disturb`.
    """

    is_real_time = False
    authority: Authority | None = None

    def __init__(self, execution: WireExecution) -> None:
        self.execution = execution
        self._scheduler = self.execution.cluster.simulation.scheduler
        self.lag = Lag()
        self.error: Exception | None = None
        self._output = self.execution.gateway.output = list[tuple[int, bytes | None]]()
        self.watchers: list[Callable[[], None]] = []
        self._guests: list[Guest] = []
        self._sleepers: list[Sleeper] = []
        #: By connection, what gets its responses, and None when the cluster closes it.
        self._owners: dict[int, Callable[[bytes | None], None]] = {}
        self._numbers = count(1)
        self._addressed: set[int] = set()
        self._is_disturbed = False
        self.execution.take(Kind.CLOCK, data=self.time_ms())
        self._add_addresses()

    @property
    def now_us(self) -> int:
        """The virtual time."""
        return self._scheduler.now_us

    def time_ms(self) -> int:
        """Return the wall clock that the application sees."""
        return (channel.EPOCH_US + self.now_us) // 1000

    def monotonic_s(self) -> float:
        """Return the virtual time."""
        return self.now_us / 1_000_000

    def bootstrap_servers(self, instance: int = 0) -> str:
        """Return the value of bootstrap.servers. It is the same for all instances."""
        brokers = self.execution.cluster.brokers
        return ",".join(f"{channel.BROKER_HOST.format(broker)}:{channel.BROKER_PORT}" for broker in brokers)

    def entry(self, instance: int) -> tuple[str, int]:
        """Return the one host and port that lead to a live broker."""
        return channel.BROKER_HOST.format(self._any_broker), channel.BROKER_PORT

    @property
    def _any_broker(self) -> int:
        """An id that no broker has, and that fits into the last part of an IP address."""
        return next(node_id for node_id in range(254, 0, -1) if node_id not in self.execution.cluster.brokers)

    def start(self) -> None:
        """Do nothing, because virtual time needs no server thread."""

    def stop(self) -> None:
        """Disconnect the simulated cluster from the application's processes."""
        self.execution.gateway.output = None

    @contextlib.contextmanager
    def locked(self) -> Iterator[WireExecution]:
        """Yield the cluster. Faults that the block adds for time 0 have begun when it has ended."""
        inputs = len(self.execution.inputs)
        yield self.execution
        if len(self.execution.inputs) > inputs:
            self.execution.cluster.run_until(self.now_us)

    def end_faults(self) -> None:
        """End all faults, and cancel those that have not begun."""
        with self.locked() as execution:
            execution.take(Kind.END_FAULTS)

    def skip(self, time_us: int) -> None:
        """Let this much virtual time pass."""
        self.sleep(time_us / 1_000_000)

    def in_background(self, work: Callable[[], None]) -> Sleeper:
        """Start background work in virtual time. It must block only in `sleep` and `ask`."""
        self._sleepers.append(sleeper := Sleeper(work, self.now_us, self.sleep))
        return sleeper

    # --- processes ----------------------------------------------------------------------------------------------------

    def add(self, process: GuestProcess, instance: int, start: int, on_message: Callable[[Message], None]) -> Guest:
        """Add a new process of the application to the simulation.

        start: how often the instance has been started before.
        """
        seed, name = self.execution.spec.seed, f"instance {instance} start {start}"
        pace = Pace(Stream(seed, name))
        guest = Guest(process, instance, f"{seed} {name}", on_message, pace, self.now_us + pace.start_us())
        self._guests.append(guest)
        return guest

    def disturb(self) -> None:
        """Have the supervisors look at their processes before more time passes. An event handler may call this."""
        self._is_disturbed = True

    def signal(self, guest: Guest, number: int) -> None:
        """Simulate a signal to an application's process. An event handler may call this."""
        self.disturb()
        if number in (signal.SIGSTOP, signal.SIGCONT):
            guest.is_paused = number == signal.SIGSTOP
        elif number == signal.SIGKILL:
            for message in guest.process.end(self.now_us):
                guest.on_message(message)
        else:
            self.tell(guest, (channel.SIGNAL, int(number)))

    def tell(self, guest: Guest, message: Message) -> None:
        """Give a process a message, and wake it up for that."""
        if not guest.inbox and guest.is_started:
            guest.due_us = min(guest.due_us, self.now_us + guest.pace.delay_us(self.now_us))
        guest.inbox.append(message)

    def _step(self, guest: Guest) -> None:
        """Run an application's process until it waits or ends, and act on its messages.

        A program begins with HELLO, which is answered with its seed. A further HELLO comes from a program that has
        replaced the first by `exec`. WAIT says when the guest wants to run again.
        """
        guest.pace.note_step(self.now_us)
        inbox, guest.inbox, guest.notes = [*guest.notes, *guest.inbox], [], []
        messages = guest.process.step(self.now_us, inbox) if guest.is_started else guest.process.step()
        while messages and messages[-1][0] == channel.HELLO:
            self._act(guest, messages[:-1])
            self._close_all(guest)  # those of the program that it has replaced
            guest.inbox = [] if guest.is_started else inbox
            guest.is_started = True
            messages = guest.process.step(self.now_us, guest.seed)
            guest.seed += "'"  # the next program gets another seed
        if messages and messages[-1][0] == channel.WAIT:
            _, until_us, is_idle = messages.pop()
            if until_us is None:
                guest.due_us = _NEVER_US
            else:
                guest.due_us = until_us + (guest.pace.delay_us(until_us) if is_idle else 0)
            if guest.inbox:
                guest.due_us = self.now_us
        self._act(guest, messages)

    def _act(self, guest: Guest, messages: list[Message]) -> None:
        for message in messages:
            match message:
                case (channel.DATA, own, data) if own in guest.connections:
                    guest.pace.note_request(self.now_us, data)
                    self.execution.take(Kind.DATA, guest.connections[own], data)
                case (channel.CLOSE, own) if own in guest.connections:
                    self._close(guest.connections.pop(own))
                case (channel.CONNECT, own, broker_id):
                    number = self._open(guest.instance, broker_id, partial(self._pass_to, guest, own))
                    if number is not None:
                        guest.connections[own] = number
                    self.tell(guest, (channel.CONNECTED, own, number is not None))
                case (kind, *_) if kind not in (channel.DATA, channel.CLOSE):
                    guest.on_message(message)

    # --- connections --------------------------------------------------------------------------------------------------

    def ask(self, instance: int, broker_id: int, request: bytes, timeout_s: float) -> bytes:
        """Send a frame on a new connection, and return the frame that answers it. Raises OSError."""
        answers: list[bytes | None] = []
        if (number := self._open(instance, broker_id, answers.append)) is None:
            raise ConnectionRefusedError("the connection was refused")
        self.execution.take(Kind.DATA, number, request)
        self.sleep(timeout_s, until=lambda: bool(answers))
        if number in self._owners:
            self._close(number)
        if not answers or answers[0] is None:
            raise ConnectionError("the connection was closed" if answers else "timed out")
        return answers[0]

    def _add_addresses(self) -> None:
        for broker_id in self.execution.cluster.brokers:
            if broker_id not in self._addressed:
                for instance in range(len(self.execution.hosts)):
                    address = [instance, broker_id, channel.BROKER_HOST.format(broker_id), channel.BROKER_PORT]
                    self.execution.take(Kind.ADDRESS, data=address)
            self._addressed.add(broker_id)

    def _open(self, instance: int, broker_id: int, owner: Callable[[bytes | None], None]) -> int | None:
        if broker_id == self._any_broker and (live := self.execution.live_broker(instance)) is not None:
            broker_id = live
        if broker_id not in self.execution.cluster.brokers or self.execution.refuses(instance, broker_id):
            return None
        self._owners[number := next(self._numbers)] = owner
        self.execution.take(Kind.OPEN, number, [instance, broker_id])
        return number

    def _close(self, number: int) -> None:
        del self._owners[number]
        self.execution.take(Kind.CLOSE, number)

    def _close_all(self, guest: Guest) -> None:
        while guest.connections:
            self._close(guest.connections.popitem()[1])

    def _pass_on_output(self) -> None:
        for number, data in self._output:
            owner = self._owners.get(number) if data is not None else self._owners.pop(number, None)
            if owner is not None:
                owner(data)
        self._output.clear()

    def _pass_to(self, guest: Guest, own: int, data: bytes | None) -> None:
        if data is None:
            del guest.connections[own]
        self.tell(guest, (channel.CLOSE, own) if data is None else (channel.DATA, own, data))

    # --- time ---------------------------------------------------------------------------------------------------------

    def sleep(self, seconds: float, until: Callable[[], bool] = bool) -> None:
        """Run the simulation for this much virtual time, or until the condition holds."""
        end_us = self.now_us + max(1, round(seconds * 1_000_000))
        if (sleeper := next((sleeper for sleeper in self._sleepers if sleeper.is_caller()), None)) is not None:
            sleeper.wait(end_us, until)
            return
        self._add_addresses()
        while True:
            self._settle()
            if until():
                return
            now_us, first, due_us = self.now_us, None, _NEVER_US
            for guest in self._guests:
                if guest.due_us < due_us and not guest.is_paused:
                    first, due_us = guest, guest.due_us
            if first is not None and due_us <= now_us:
                self._step(first)
            elif self._sleepers and (
                sleeper := next((sleeper for sleeper in self._sleepers if sleeper.is_due(now_us)), None)
            ):
                sleeper.resume()
            elif now_us < end_us:
                self._run_cluster(
                    min(end_us, due_us, *[sleeper.end_us for sleeper in self._sleepers if sleeper.is_alive()])
                )
            else:
                return

    def _settle(self) -> None:
        """Handle the processes that have ended, and deliver the brokers' responses, before time goes on."""
        while (
            ended := [guest for guest in self._guests if guest.process.returncode is not None]
        ) or self._is_disturbed:
            self._is_disturbed = False
            for guest in ended:
                self._guests.remove(guest)
                self._close_all(guest)
            for watcher in self.watchers:
                watcher()
        if self._output:
            self._pass_on_output()

    def _run_cluster(self, end_us: int) -> None:
        """Run the cluster up to this time, or until it has a response or a fault for the application."""
        scheduler, output = self._scheduler, self._output
        while (next_us := scheduler.next_us) < end_us:
            scheduler.run_until(next_us)
            if output or self._is_disturbed:
                return
        scheduler.run_until(end_us)
