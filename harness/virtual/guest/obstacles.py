"""What virtual time cannot simulate, and what a program can use instead."""

from typing import NamedTuple


class Obstacle(NamedTuple):
    """Something that ends a run in virtual time.

    what: completes "virtual time cannot simulate".
    instead: how the program can do without it; empty if only real time helps.
    """

    what: str
    instead: str = ""

    def with_detail(self, detail: str) -> "Obstacle":
        """Return it with a name or an address in parentheses."""
        return self._replace(what=f"{self.what} ({detail})")

    def at(self, place: str) -> "Obstacle":
        """Return it with the result of `frames.place`."""
        return self._replace(what=self.what + place)

    @property
    def message(self) -> str:
        """The sentence for the user."""
        instead = f"{self.instead}, or " if self.instead else ""
        return f"virtual time cannot simulate {self.what}; {instead}run the application in real time"


THREADED_CLIENT = Obstacle("a client with threads of its own", "use aiokafka")
SOCKET_CLIENT = Obstacle("a Kafka client with sockets of its own", "use aiokafka")
OTHER_SERVICE = Obstacle("a connection to another service", "use SQLite, a file or a fake in its place")
OTHER_LOOP = Obstacle("another event loop", "use asyncio.run")
CHILD_PROCESS = Obstacle("a child process", "use a task or asyncio.to_thread")
SECOND_PYTHON = Obstacle("a second Python process in one instance", "use --instances")
SIGNAL_TIMER = Obstacle("a timer that sends a signal", "use asyncio.timeout")
SELECT = Obstacle("waiting for sockets outside asyncio", "use a queue or an event")
WATCHED_FILE = Obstacle("a socket or pipe that the event loop watches", "use asyncio.Queue or asyncio.start_server")
TLS = Obstacle("TLS", "use PLAINTEXT")
NATIVE_THREAD = Obstacle("a thread that native code has started", "use threading.Thread")
BUSY_LOOP = Obstacle("a loop that never sleeps", "use asyncio.sleep with a time above 0")
BUSY_CODE = Obstacle("code that never waits", "use asyncio.sleep in it")
HIDDEN_SQLITE = Obstacle("SQLite in several instances, with a Python that hides SQLite's functions", "use one instance")

_KEEP_PATH = "keep the environment and use PYTHONPATH=$PYTHONPATH:FOLDER"
LOST_PATH = Obstacle("a command that replaces PYTHONPATH", _KEEP_PATH)
OUTSIDE = Obstacle("a command that starts no Python program, or hides PYTHONPATH from it", _KEEP_PATH)
