"""What virtual time cannot simulate, and what a program can use instead."""

from typing import NamedTuple


class Unsupported(NamedTuple):
    """Something that virtual time cannot simulate, such as a real connection. It ends the run.

    what: completes "virtual time cannot simulate".
    instead: how the program can do without it; empty if only real time helps.
    """

    what: str
    instead: str = ""

    def with_detail(self, detail: str) -> "Unsupported":
        """Return a copy whose description has a name or an address in parentheses."""
        return self._replace(what=f"{self.what} ({detail})")

    def at(self, location: str) -> "Unsupported":
        """Return a copy whose description ends with this source location."""
        return self._replace(what=self.what + location)

    @property
    def message(self) -> str:
        """The error message: what virtual time cannot simulate, and what to do instead."""
        instead = f"{self.instead}, or " if self.instead else ""
        return f"virtual time cannot simulate {self.what}; {instead}run the application in real time"


THREADED_CLIENT = Unsupported("a client with threads of its own", "use aiokafka")
SOCKET_CLIENT = Unsupported("a Kafka client with sockets of its own", "use aiokafka")
OTHER_SERVICE = Unsupported("a connection to another service", "use SQLite, a file or a fake in its place")
OTHER_LOOP = Unsupported("another event loop", "use asyncio.run")
CHILD_PROCESS = Unsupported("a child process", "use a task or asyncio.to_thread")
SECOND_PYTHON = Unsupported("a second Python process in one instance", "use --instances")
SIGNAL_TIMER = Unsupported("a timer that sends a signal", "use asyncio.timeout")
SELECT = Unsupported("waiting for sockets outside asyncio", "use a queue or an event")
WATCHED_FILE = Unsupported("a socket or pipe that the event loop watches", "use asyncio.Queue or asyncio.start_server")
TLS = Unsupported("TLS", "use PLAINTEXT")
NATIVE_THREAD = Unsupported("a thread that native code has started", "use threading.Thread")
BUSY_LOOP = Unsupported("a loop that never sleeps", "use asyncio.sleep with a time above 0")
BUSY_CODE = Unsupported("code that never waits", "use asyncio.sleep in it")
HIDDEN_SQLITE = Unsupported(
    "SQLite in several instances, with a Python that hides SQLite's functions", "use one instance"
)

_KEEP_PATH = "keep the environment and use PYTHONPATH=$PYTHONPATH:FOLDER"
LOST_PATH = Unsupported("a command that replaces PYTHONPATH", _KEEP_PATH)
OUTSIDE = Unsupported("a command that starts no Python program, or hides PYTHONPATH from it", _KEEP_PATH)
