"""How long a correct cluster may take to serve its clients again. Each limit follows from the run's settings.

The rules about recovery take their deadlines from here, so that shorter timeouts make them stricter.

Example, with the `campaign` profile: a broker is killed. The quorum may need 1.5 s to elect a leader, the controller
2.2 s to fence the broker, and the leaders 4.65 s to shrink their ISRs. So writes must succeed again after 8.35 s.
"""

from collections.abc import Mapping
from functools import cached_property

from fencepost.checkers.core.observations import metadata_spread_us
from fencepost.histories.header import Header, RecoveryPart

#: How long a change may take to reach every broker of a healthy cluster in real time, and in virtual time.
_REAL_SPREAD_US, _VIRTUAL_SPREAD_US = 5_000_000, 2_400_000
#: How long a coordinator's thread may be busy before it handles a request, or a change of its role.
BUSY_US = 1_000_000
#: Linux sends the first retransmission of a handshake after this time (RFC 6298).
_HANDSHAKE_US = 1_000_000
#: Java's consumer waits this much longer than max.poll.interval.ms for the response to a JoinGroup.
_JOIN_LAPSE_US = 5_000_000


class TimeLimits:
    """The time limits of one run, in microseconds.

    spread_us: the time in which a change reaches every broker of a healthy cluster.
    """

    def __init__(self, header: Header) -> None:
        self._header = header
        real_us = _VIRTUAL_SPREAD_US if header.virtual_time else _REAL_SPREAD_US
        fetch_us = header.timing.get("replica_fetch_wait_max_us", 0)
        self.spread_us = real_us if header.target else 2 * metadata_spread_us(header) + fetch_us

    def setting_us(self, name: str, default_ms: int) -> int:
        """Return a property of the consumers or the brokers that is in milliseconds."""
        given = self._header.consumer_properties.get(name) or self._header.properties.get(name)
        return round(float(given or default_ms) * 1_000)

    def of(self, *parts: RecoveryPart) -> int:
        """Return the total time for these phases of a recovery, such as "quorum" for the election of a controller."""
        return sum(self._parts.get(part, 0) for part in parts)

    @cached_property
    def _parts(self) -> Mapping[RecoveryPart, int]:
        """The time for each phase of a recovery. A run in real time does not record these, so they are estimated."""
        if self._header.recovery_us:
            return self._header.recovery_us
        setting_us = self.setting_us
        request_us = int(self._header.properties.get("request.timeout.ms", 30_000)) * 1_000
        member_us = max(setting_us(f"{prefix}session.timeout.ms", 45_000) for prefix in ("", "group.consumer."))
        return {
            # A replica fetcher sleeps for request.timeout.ms, and then checks whether more than that has passed
            # (NetworkClientUtils.sendAndReceive). If it wakes up on time, it sleeps once more.
            "connections": max(setting_us("socket.connection.setup.timeout.max.ms", 30_000), 2 * request_us),
            "quorum": self.spread_us,
            "brokers": self.session_us,
            "replicas": setting_us("replica.lag.time.max.ms", 30_000) * 3 // 2,
            "groups": member_us + setting_us("group.initial.rebalance.delay.ms", 3_000),
        }

    @cached_property
    def session_us(self) -> int:
        """The time in which the controller notices that a broker is gone."""
        header = self._header
        on_zookeeper = self.setting_us("zookeeper.session.timeout.ms", 18_000) if header.zookeepers else 0
        has_quorum = header.controllers or not header.zookeepers
        return max(on_zookeeper, self.setting_us("broker.session.timeout.ms", 9_000) if has_quorum else 0)

    @property
    def start_us(self) -> int:
        """The time in which a broker that starts in a healthy cluster gets the committed metadata."""
        return self.session_us + self.spread_us

    @property
    def catch_up_us(self) -> int:
        """The time after a fault in which every server gets the committed metadata."""
        return self.of("quorum", "brokers")

    @property
    def failover_us(self) -> int:
        """The time after a fault in which every partition gets a leader and an ISR that can commit."""
        return self.of("quorum", "brokers", "replicas")

    @property
    def silence_us(self) -> int:
        """The time in which servers, and then clients, give up a connection that stays silent."""
        return self.of("connections", "clients")

    def retransmission_us(self, cut_us: int) -> int:
        """Return how long a connection can stay silent after a cut of this length. TCP doubles each of its waits."""
        return min(self.silence_us, cut_us + _HANDSHAKE_US)

    @cached_property
    def response_us(self) -> int:
        """The longest time that a healthy cluster may take to serve a request.

        A metadata change may have to reach the brokers and then the client, and a follower may back off once.
        """
        return 2 * self.spread_us + self.setting_us("replica.fetch.backoff.ms", 1_000)

    @property
    def rebalance_us(self) -> int:
        """The time in which a group removes a dead member, and its polling members get their partitions."""
        return self.of("groups") + self.response_us + BUSY_US

    @cached_property
    def first_join_us(self) -> int:
        """The time in which a group's only consumer gets its partitions."""
        delay_us = self.setting_us("group.initial.rebalance.delay.ms", 3_000)
        return min(self.rebalance_us, delay_us + self.response_us + BUSY_US)

    @cached_property
    def join_us(self) -> int:
        """How long a classic consumer waits for a JoinGroup response that is lost."""
        return self.setting_us("max.poll.interval.ms", 300_000) + _JOIN_LAPSE_US

    @property
    def convergence_us(self) -> int:
        """The time after the last fault and the last operation in which every group converges."""
        return self.failover_us + self.silence_us + max(self.metadata_age_us, self.join_us) + self.rebalance_us

    @cached_property
    def abort_us(self) -> int:
        """The time in which a coordinator notices that a transaction has timed out, and writes its markers."""
        interval_us = self.setting_us("transaction.abort.timed.out.transaction.cleanup.interval.ms", 10_000)
        return 2 * interval_us + self.response_us

    @cached_property
    def metadata_age_us(self) -> int:
        """The time in which a consumer learns of a new partition."""
        return self.setting_us("metadata.max.age.ms", 300_000)
