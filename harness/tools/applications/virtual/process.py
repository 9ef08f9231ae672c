"""One process of an application in virtual time, as the simulation controls it.

The host is the process that simulates the cluster. In virtual time the two take turns: in a step, the host sends one
message through the channel, a socket, and reads messages until the process waits again. A step that never ends is
stopped with SIGSYS, upon which the process writes its stack to a file.
"""

import contextlib
import os
import re
import select
import signal
import socket
import tempfile
import time
from collections.abc import Callable, Mapping

from fencepost.harness.tools.applications.virtual import launch
from fencepost.harness.tools.applications.virtual.guest import channel, frames, unsupported
from fencepost.harness.tools.applications.virtual.guest.channel import Channel, Message
from fencepost.harness.tools.applications.virtual.guest.unsupported import Unsupported
from fencepost.harness.tools.applications.virtual.launch import Descriptors, Launch

_READ_BYTES = 1 << 16
#: A process gets this long to write its stack, and to end after it has closed its channel.
_LAST_WORDS_S = 2
#: A line of a stack, as `faulthandler` writes it.
_FRAME = re.compile(r'^ +File "(.*)", line (\d+)', re.MULTILINE)
_PACKAGE = re.compile(r"-packages/(\w+)")


class GuestProcess:
    """An application's process that runs only while `step` is called. Raises InputError if it cannot be started.

    on_output: gets the number of the stream, 1 or 2, and what the process has written to it.
    has_limit: a step may take only `launch.MOST_STEP_S`.
    returncode: as that of `subprocess.Popen`.
    """

    def __init__(
        self, start: Launch, variables: Mapping[str, str], on_output: Callable[[int, bytes], None], has_limit: bool
    ) -> None:
        self.returncode: int | None = None
        self._on_output, self._limit_s = on_output, launch.MOST_STEP_S if has_limit else None
        self._has_joined = self._is_waiting = False
        self._last_words = b""
        with contextlib.ExitStack() as child_files, contextlib.ExitStack() as given:
            ours, theirs = socket.socketpair()
            self._channel = Channel(child_files.enter_context(ours))
            self._stack = child_files.enter_context(tempfile.TemporaryFile())
            pipes = os.pipe(), os.pipe()
            for outlet, inlet in pipes:
                child_files.callback(os.close, outlet)
                given.callback(os.close, inlet)
            files = Descriptors(given.enter_context(theirs).fileno(), self._stack.fileno(), pipes[0][1], pipes[1][1])
            self._child = start(variables, files)
            self._files = child_files.pop_all()
        self._streams = {outlet: stream for stream, (outlet, _) in enumerate(pipes, 1)}
        self._poll = select.poll()
        for descriptor in (ours.fileno(), *self._streams):
            self._poll.register(descriptor, select.POLLIN)

    @property
    def pid(self) -> int:
        """The real id of the process."""
        return self._child.pid

    def step(self, *answer: object) -> list[Message]:
        """Let the process run until it waits again or ends, and return its messages.

        answer: the reply to its last message, if that needs one.
        If it does something that cannot be simulated, a message says so, even if the process could not send one.
        """
        self._is_waiting = False
        if answer:
            with contextlib.suppress(OSError):
                self._channel.send(*answer)
        messages: list[Message] = []
        deadline = None if self._limit_s is None else time.monotonic() + self._limit_s
        try:
            while not messages or messages[-1][0] not in (channel.WAIT, channel.HELLO):
                if (message := self._channel.take()) is not None:
                    messages.append(message)
                    self._has_joined = message[0] != channel.EXEC
                elif not self._read(deadline):
                    return [*messages, (channel.UNSUPPORTED, *self._stop_endless_step())]
        except EOFError:
            what = self._explain_end()
            return messages if what is None else [*messages, (channel.UNSUPPORTED, *what)]
        except BaseException:
            self.kill()  # after Ctrl-C in a step, its messages would be out of turn
            raise
        self._is_waiting = messages[-1][0] == channel.WAIT
        self._read_output()
        return messages

    def end(self, now_us: int) -> list[Message]:
        """Kill the process, and return its last messages: unhandled exceptions, and changes to a test's objects."""
        messages = self.step(now_us, [(channel.KILL,)]) if self._is_waiting and self.returncode is None else []
        self.kill()
        return [message for message in messages if message[0] in (channel.UNHANDLED, channel.RESULT, channel.CHANGES)]

    def kill(self) -> None:
        """Kill the process and its process group at once."""
        if self.returncode is None:
            self._signal(signal.SIGKILL)
            self.returncode = self._child.wait()
            self._read_output()
            self._stack.seek(0)
            self._last_words = self._stack.read(_READ_BYTES)
            self._files.close()

    def _signal(self, number: int) -> None:
        for send in (os.killpg, os.kill):  # under a debugger it stays in our group
            with contextlib.suppress(ProcessLookupError, PermissionError):
                send(self._child.pid, number)
                return

    def _read(self, deadline: float | None) -> bool:
        """Wait for a message or output. Return False after the deadline. Raises EOFError."""
        if deadline is not None and time.monotonic() > deadline:
            return False
        for descriptor, _ in self._poll.poll(None if deadline is None else max(0, deadline - time.monotonic()) * 1000):
            if descriptor in self._streams:
                self._read_stream(descriptor)
            else:
                self._channel.read()
        return True

    def _read_output(self) -> None:
        while ready := [descriptor for descriptor, _ in self._poll.poll(0) if descriptor in self._streams]:
            for descriptor in ready:
                self._read_stream(descriptor)

    def _read_stream(self, descriptor: int) -> None:
        if data := os.read(descriptor, _READ_BYTES):
            self._on_output(self._streams[descriptor], data)
        else:
            self._poll.unregister(descriptor)

    def _stop_endless_step(self) -> Unsupported:
        self._signal(signal.SIGSYS)
        deadline = time.monotonic() + _LAST_WORDS_S
        with contextlib.suppress(EOFError):
            while self._read(deadline):
                pass
        self.kill()
        if not self._has_joined:
            return unsupported.OUTSIDE.with_detail(f"it was stopped after {self._limit_s} s")
        where = frames.place(self._frames())
        return unsupported.BUSY_CODE.at(where).with_detail(f"the limit is {self._limit_s} s of real time in a row")

    def _explain_end(self) -> Unsupported | None:
        """Return the unsupported action that has ended the process, if one has.

        The kernel closes the channel after it has noted the exit code, so `kill` does not change that.
        """
        self.kill()
        if channel.SECOND_PROCESS in self._last_words:
            return unsupported.SECOND_PYTHON
        if stack := self._frames():
            package = _PACKAGE.search(stack[0][0])
            by = f"native code of {package[1]}" if package else "native code"
            return unsupported.OTHER_SERVICE.with_detail(f"by {by}").at(frames.place(stack))
        return None if self._has_joined else unsupported.OUTSIDE.with_detail(f"it ended with code {self.returncode}")

    def _frames(self) -> list[tuple[str, int]]:
        return [(name, int(line)) for name, line in _FRAME.findall(self._last_words.decode(errors="replace"))]
