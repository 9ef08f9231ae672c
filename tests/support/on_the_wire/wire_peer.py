"""The simulated broker as the peer of an exchange."""

from collections.abc import Mapping
from dataclasses import replace

from fencepost.harness.wire.spec import wire_spec
from on_the_wire.wire_cluster import WireCluster, without_release
from on_the_wire.wire_exchanges import KEEP, PROPERTIES, VERSION, logins
from on_the_wire.wire_exchanges.peer import Peer


class SimulatedPeer(Peer):
    """Without a version it is the newest release; on ZooKeeper none, so that it takes the same requests.

    more: settings of the broker.
    sent: all bytes so far, by request.
    """

    def __init__(
        self,
        name: str,
        mode: str = "kraft",
        has_sasl: bool = False,
        version: str | None = None,
        more: Mapping[str, str] = KEEP,
        has_oauth: bool = False,
    ) -> None:
        version = version or (VERSION if mode == "kraft" else None)
        super().__init__(name)
        properties = PROPERTIES | dict(more) | (logins.PROPERTIES if has_sasl else {})
        spec = wire_spec(1, brokers=1, properties=properties, mode=mode, kafka_version=version)
        if version is None:
            spec = without_release(spec)
        self.cluster = WireCluster(replace(spec, users=logins.USERS if has_sasl else {}, oauth=has_oauth))
        self.sent: list[bytes] = []
        self._connection = self.cluster.connect(1)

    def exchange(self, frames: bytes) -> bytes | None:
        self.sent.append(frames)
        self._connection.send(frames)
        frame = self._connection.receive()
        if frame is None:
            self._connection = self.cluster.connect(1)
        return frame

    def wait(self) -> None:
        self.cluster.run_for(100_000)

    def now_ms(self) -> int:
        execution = self.cluster.execution
        return execution.context.real_ms(execution.cluster.now_us)
