"""The TCP ports of a served cluster.

Each application instance has a port for each broker, and Metadata gives it these ports. A port refuses connections
while its broker does not listen. A broker that cannot be reached accepts them and stays silent, where a real one would
not answer the SYN. An instance's *entry* is one more port, which leads to any live broker, as a load balancer does.
"""

import selectors
import socket
from dataclasses import dataclass

from fencepost.harness.runtime.clock import Clock
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.histories.errors import InputError

_BACKLOG = 256


@dataclass(slots=True, eq=False)
class Port:
    """A port that is held for the whole run, whether it listens or not.

    An entry port, which leads to any live broker, has no `broker_id`.
    """

    instance: int
    broker_id: int | None
    socket: socket.socket
    number: int
    is_listening: bool = False


class Ports:
    """All ports of a run. The caller holds the cluster's lock. Each method that binds or listens raises InputError.

    selector: gets each socket that listens, with its `Port` as data.
    host: the address to listen on.
    advertised_host: the one that clients are given.
    first_number: that of the first of consecutive ports; 0 takes free ones.
    of_brokers: by instance and broker.
    """

    def __init__(
        self,
        execution: WireExecution,
        clock: Clock,
        selector: selectors.BaseSelector,
        host: str,
        advertised_host: str,
        first_number: int,
    ) -> None:
        self.host, self.advertised_host = host, advertised_host
        self.of_brokers: dict[tuple[int, int], Port] = {}
        self._execution, self._clock, self._selector = execution, clock, selector
        self._first_number = first_number
        self._entries: dict[int, Port] = {}

    def update(self) -> None:
        """Give new brokers their ports, and listen on exactly those ports that accept connections now."""
        execution, ports = self._execution, self.of_brokers
        for instance in range(len(execution.hosts)):
            for broker_id in execution.cluster.brokers:
                port = ports.get((instance, broker_id)) or self._add(instance, broker_id)
                should_listen = not execution.refuses(instance, broker_id)
                if port.is_listening != should_listen:
                    self.switch(port)
        for instance, entry in self._entries.items():
            if entry.is_listening != any(ports[instance, broker].is_listening for broker in execution.cluster.brokers):
                self.switch(entry)

    def entry(self, instance: int) -> Port:
        """Return the port through which an application instance reaches any live broker. The first call opens it."""
        if instance not in self._entries:
            entry = self._entries[instance] = self._new(instance, None, 0)
            self.switch(entry)
        return self._entries[instance]

    def switch(self, port: Port) -> None:
        """Begin to listen on a port, or stop and reset its waiting connections."""
        if port.is_listening:
            self._selector.unregister(port.socket)
            port.socket.close()
            port.socket = self._bound(port.number)
        else:
            try:
                port.socket.listen(_BACKLOG)
            except OSError as error:
                raise self._cannot_listen(port.number, error) from None
            self._selector.register(port.socket, selectors.EVENT_READ, port)
        port.is_listening = not port.is_listening

    def close(self) -> None:
        """Give all ports back."""
        for port in (*self.of_brokers.values(), *self._entries.values()):
            port.socket.close()

    def _add(self, instance: int, broker_id: int) -> Port:
        number = self._first_number + len(self.of_brokers) if self._first_number else 0
        port = self.of_brokers[instance, broker_id] = self._new(instance, broker_id, number)
        self._execution.take(Kind.ADDRESS, data=[instance, broker_id, self.advertised_host, port.number])
        return port

    def _new(self, instance: int, broker_id: int | None, number: int) -> Port:
        bound = self._bound(number)
        port = Port(instance, broker_id, bound, bound.getsockname()[1])
        self._clock.on_port(port.number)
        return port

    def _bound(self, number: int) -> socket.socket:
        """Return a socket that holds the port and refuses connections."""
        bound = None
        try:
            bound = socket.socket(socket.AF_INET6 if ":" in self.host else socket.AF_INET)
            bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            bound.setblocking(False)
            bound.bind((self.host, number))
        except (OSError, OverflowError, TypeError) as error:
            if bound is not None:
                bound.close()
            raise self._cannot_listen(number, error) from None
        return bound

    def _cannot_listen(self, number: int, error: Exception) -> InputError:
        reason = getattr(error, "strerror", None) or error
        return InputError(f"cannot listen on {self.host}:{number}: {reason}; choose another address or port")
