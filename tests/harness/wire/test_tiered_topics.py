"""Real clients create and read tiered topics."""

from on_the_wire.tiered_failover import PROPERTIES, check_failover
from on_the_wire.wire_cluster import WireCluster, assert_valid

from fencepost.harness.wire.spec import wire_spec


class SimulatedBrokers(WireCluster):
    def ask(self, broker, api, version, /, **values):
        return self.connect(broker).ask(api, version, **values)

    def kill(self, broker):
        self.execution.cluster.kill(broker)

    def start(self, broker):
        self.execution.cluster.start_node(broker)

    def sleep(self, time_s):
        self.run_for(time_s * 1_000_000)


def test_the_offsets_after_a_failover_are_those_of_real_brokers():
    brokers = SimulatedBrokers(wire_spec(1, brokers=2, properties=PROPERTIES))
    check_failover(brokers)
    assert [reset.local_start_offset for reset in brokers.events("log-reset")] == [14]
    assert {read.node for read in brokers.events("remote-read")} == {1, 2}
    assert_valid(brokers.execution)
