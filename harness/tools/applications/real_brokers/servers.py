"""The handle to the real servers, which run in the process of `keeper`.

That process holds the servers' private network. It takes orders through a pipe, such as to kill a node, and hands out
sockets that can reach the brokers.
"""

import socket
import subprocess
import sys
import threading
import time
from contextlib import suppress
from multiprocessing import Pipe
from typing import Any

from fencepost.harness.engines.servers.connection.wire import Connection
from fencepost.harness.tools.applications.real_brokers import keeper
from fencepost.harness.tools.applications.real_brokers.keeper import KeeperStatus, Order, Started
from fencepost.harness.tools.real_time.kafka.managed.target import KafkaTarget
from fencepost.histories.errors import InputError


class RealServers:
    """Starts real Kafka servers in another process, and waits until they serve. Raises InputError if they do not.

    Implements `stand_ins.Servers`.

    started: their addresses, and the faults that they lack.
    """

    def __init__(self, target: KafkaTarget) -> None:
        (self._orders, orders), (self._sockets, sockets) = Pipe(), socket.socketpair()
        self._sending, self._receiving_socket = threading.Lock(), threading.Lock()
        with orders, sockets:
            files = orders.fileno(), sockets.fileno()
            command = [sys.executable, "-P", "-c", f"from {keeper.__name__} import serve; serve{files}"]
            self._keeper = subprocess.Popen(command, stdin=subprocess.DEVNULL, pass_fds=files, start_new_session=True)
        try:
            self._orders.send(target)
            self.started = self._first_answer()
            self.unsupported = self.started.unsupported
        except BaseException:
            self.close()
            raise

    def _first_answer(self) -> Started:
        answer: Started | list[str] = ["the process of the servers has failed"]
        with suppress(EOFError):
            answer = self._orders.recv()
        if not isinstance(answer, Started):
            messages = [line for line in answer[1:] if line[:1].strip()]  # without the frames of stack traces
            raise InputError(f"--real-kafka: {' '.join([answer[0], *messages[-2:]])}")
        return answer

    def order(self, method: str, *arguments: Any) -> None:
        """Call a method of `RealCluster`, without waiting for it. If that fails, `status` raises."""
        with self._sending, suppress(OSError):
            self._orders.send(Order(method, arguments))

    def status(self) -> KeeperStatus:
        """Return the real servers' roles and exits, once all earlier calls are done.

        Only one thread may call it. Raises EOFError or OSError if a call has failed.
        """
        with self._sending:
            self._orders.send(None)
        status: KeeperStatus = self._orders.recv()
        return status

    def connect(self, broker: int, timeout_s: float) -> Connection:
        """Return a direct connection to a real broker, which no network fault hits. Raises OSError."""
        with self._receiving_socket:
            self._sockets.send(b"s")
            files = socket.recv_fds(self._sockets, 1, 1)[1]
        if not files:
            raise ConnectionError("the servers have ended")
        address, port = self.started.addresses[broker]
        return Connection(port, timeout_s, address, socket.socket(fileno=files[0]))

    def monotonic_s(self) -> float:
        return time.monotonic()

    def sleep(self, time_s: float) -> None:
        time.sleep(time_s)

    def close(self) -> None:
        """End the servers, and wait until they are gone."""
        if self._keeper.poll() is None:
            self._keeper.terminate()
        self._orders.close()
        self._keeper.wait()
        self._sockets.close()
