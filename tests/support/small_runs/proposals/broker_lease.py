"""KIP-631: a broker takes writes only while it has a lease, which each answer to a heartbeat renews."""

from fencepost.plugin import BrokerHeartbeatResponse, Partition, ReplicaManager


class RenewsLease(ReplicaManager):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.host.on(BrokerHeartbeatResponse, self._renew)

    def _renew(self, response, sender):
        if response.error is None:
            self.host.state["lease_end_us"] = self.host.now_us + self.host.setting_us("broker.session.timeout.ms")


class NeedsLease(Partition):
    waives = ("NoLastingFailure", "NoMoreDowntime", "NoMoreFailedCalls")

    def has_enough_replicas(self):
        return self.host.now_us < self.host.state.get("lease_end_us", 0) and super().has_enough_replicas()
