"""The messages between an application's process and the simulation (the host). Each is a tuple with its kind first.

In virtual time the two take turns. `virtual.launch` describes the fork server. The comment on each kind lists the other
fields of its tuple in parentheses.
"""

import marshal
import select
import socket
import struct
from collections.abc import Sequence
from typing import Any

#: The environment variable that says, as JSON, what `start.boot` is to do.
VARIABLE = "FENCEPOST_VIRTUAL_TIME"
#: The wall clock at virtual time 0: May 2033. What a setup has stamped with the real time is then in the past.
EPOCH_US = 2_000_000_000_000_000
#: The names of the brokers never resolve (RFC 2606), so a client that escapes the simulation reaches nothing.
BROKER_HOST, BROKER_PORT = "broker-{}.fencepost.invalid", 9092

# From the process.
#: (what a call of a client does, its topic, the place in the user's code). To the process: (the path of the probe).
CALL_SITE = "call-site"
#: (): Python has started. The answer is (the time, the seed).
HELLO = "hello"
#: (until when or None, whether it may be woken late). The answer is (the time, messages).
WAIT = "wait"
#: (connection, broker id)
CONNECT = "connect"
#: (the fields of an `Unsupported`). The process ends.
UNSUPPORTED = "unsupported"
#: (): it replaces itself with another program. Unless that fails, the next message must be HELLO.
EXEC = "exec"
#: (): it has failed to replace itself.
EXEC_FAILED = "exec failed"
#: (path): it has opened a database, or a file for writing, outside its run's directory.
SHARED_FILE = "shared file"
#: (its class and place): an exception has ended a task, a callback or a thread, and nobody has got it.
UNHANDLED = "unhandled"
#: (pickle): what a test's coroutine has returned or raised.
RESULT = "result"
#: (pickle): what a test's coroutine has changed in the test's objects so far. It is empty when a process begins.
CHANGES = "changes"
#: (): it has stopped in the debugger.
STOPPED = "stopped"
#: (): the user has left the debugger.
QUIT = "quit"

# From the host.
#: (connection, whether the broker has accepted it)
CONNECTED = "connected"
#: (number)
SIGNAL = "signal"
#: (): report the exceptions that nobody has got, and die without running the user's code.
KILL = "kill"
#: (a line to print): stop in the debugger at the next line of the user's code.
DEBUG = "debug"

# From both.
#: (the path of the module that lists them) from the host; then (the stacks of all tasks and threads).
STACKS = "stacks"
#: (connection, bytes)
DATA = "data"
#: (connection)
CLOSE = "close"

# From the host to a fork server.
#: (environment variables), with four file descriptors. The answer is (the process id).
FORK = "fork"
#: (process id). The answer is (its exit code).
REAP = "reap"

#: What a process writes into the file for its stack if its instance has a process already.
SECOND_PROCESS = b"second process"

Message = tuple[Any, ...]

_LENGTH = struct.Struct("=I")
#: The two ends may be different versions of Python. All of them read this format.
_FORMAT = 4
_READ_BYTES = 1 << 16
_MOST_DESCRIPTORS = 8


class Channel:
    """One end of the socket pair over which an application's process and the simulation exchange messages.

    descriptors: the file descriptors that have arrived.
    """

    def __init__(self, end: socket.socket, takes_descriptors: bool = False) -> None:
        self.socket, self._takes_descriptors = end, takes_descriptors
        self.descriptors: list[int] = []
        self._unread, self._unsent = bytearray(), bytearray()
        self._readable = select.poll()
        self._readable.register(end, select.POLLIN)

    def add(self, *message: Any) -> None:
        """Keep a message for the next `send` or `flush`. Each write wakes the other process, which is costly."""
        body = marshal.dumps(message, _FORMAT)
        self._unsent += _LENGTH.pack(len(body)) + body

    def send(self, *message: Any, descriptors: Sequence[int] = ()) -> None:
        """Send a message. Raises OSError if the other end has gone."""
        self.add(*message)
        self.flush(descriptors)

    def flush(self, descriptors: Sequence[int] = ()) -> None:
        """Send the messages that were kept. Raises OSError if the other end has gone."""
        data, self._unsent = self._unsent, bytearray()
        if descriptors:
            data = data[socket.send_fds(self.socket, [data], descriptors) :]
        if data:
            self.socket.sendall(data)

    def receive(self) -> Message:
        """Wait for the next message. Raises EOFError if the other end has gone."""
        while (message := self.take()) is None:
            if self.socket.gettimeout() is None:
                self._readable.poll()  # Linux would wake a blocked `recv` also when the other end reads
            self.read()
        return message

    def read(self) -> None:
        """Wait for more bytes. Raises EOFError if the other end has gone."""
        try:
            if self._takes_descriptors:
                data, descriptors, _, _ = socket.recv_fds(self.socket, _READ_BYTES, _MOST_DESCRIPTORS)
                self.descriptors += descriptors
            else:
                data = self.socket.recv(_READ_BYTES)
        except ConnectionError:
            raise EOFError from None
        if not data:
            raise EOFError
        self._unread += data

    def take(self) -> Message | None:
        """Return the next message if it has been read completely."""
        unread = self._unread
        if len(unread) < _LENGTH.size or len(unread) < (end := _LENGTH.size + _LENGTH.unpack_from(unread)[0]):
            return None
        message: Message = marshal.loads(unread[_LENGTH.size : end])
        del unread[:end]
        return message
