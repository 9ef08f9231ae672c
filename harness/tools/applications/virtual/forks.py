"""Forks Fencepost's own process, mainly to serve a copy of a simulated cluster on real sockets.

A run in virtual time has no real ports, and must repeat exactly. But the user's checking commands, such as `--verify`,
are ordinary programs that may read from Kafka. So they get a fork of the simulation (`execution`), behind a
`WireServer` that speaks Kafka's protocol over TCP. Nothing that they do reaches the original.
"""

import contextlib
import os
import signal
import socket
import warnings
from collections.abc import Iterator
from typing import NoReturn

from fencepost.harness.tools.applications.virtual.guest.channel import Channel
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.server import WireServer
from fencepost.histories.errors import InputError

#: The host, the first port and the advertised host, as for `WireServer`.
type Address = tuple[str, int, str | None]


def fork() -> int:
    """Call `os.fork` without Python's warning about forks of a process with threads."""
    with warnings.catch_warnings():
        # Python warns of other threads, such as those of pytest-xdist. The child uses nothing that they lock.
        warnings.simplefilter("ignore", DeprecationWarning)
        return os.fork()


@contextlib.contextmanager
def serving_copy(execution: WireExecution, address: Address) -> Iterator[str]:
    """Serve a copy of a cluster in real time, and yield its bootstrap servers. Raises InputError.

    A fork is the cheapest copy. The cluster must have no open connection.
    """
    ours, theirs = socket.socketpair()
    with ours:
        with theirs:
            if (pid := fork()) == 0:
                ours.close()
                _serve(execution, address, Channel(theirs))
        try:
            servers, error = Channel(ours).receive()
            if servers is None:
                raise InputError(error)
            yield servers
        finally:
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)


def _serve(execution: WireExecution, address: Address, parent: Channel) -> NoReturn:
    """Serve the cluster in the forked child, until the parent kills it or ends.

    The parent gets (bootstrap servers, None) or (None, error).
    """
    try:
        with WireServer(execution, *address) as server:
            parent.send(server.bootstrap_servers(), None)
            parent.receive()
    except Exception as error:
        parent.send(None, str(error) if isinstance(error, InputError) else f"the copy of the cluster failed: {error!r}")
    finally:
        os._exit(0)
