"""LinkedIn's shutdown check: a broker may not leave an ISR that has only two members."""

from fencepost.plugin import BrokerEvents


class SafeShutdown(BrokerEvents):
    def may_shut_down(self, broker_id, partitions):
        return not any(broker_id in one.isr and len(one.isr) <= 2 < len(one.replicas) for one in partitions)
