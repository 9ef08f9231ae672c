"""Connections behave like TCP: handshake, ordering, retransmission, and data that outlives its sender."""

import pytest
from model_parts.kernel_nodes import EchoNode, kinds, two_nodes

from fencepost.model.kernel.network import Network
from fencepost.model.kernel.simulation import Simulation

MS = 1_000
#: TCP's default minimum retransmission timeout. Data sent at 0 is retransmitted at 0.2, 0.6, 1.4 s and so on.
AGAIN_MS = (200, 600, 1_400, 3_000, 6_200, 12_600, 25_400, 51_000)


def connected(seed: int = 1) -> tuple[Simulation, Network, EchoNode, EchoNode]:
    """A pair of nodes with a connection from 1 to 2 at 10 ms."""
    simulation, network, one, two = two_nodes(seed)
    one.ping(2, 0)
    simulation.scheduler.run_until(10 * MS)
    one.seen.clear()
    two.seen.clear()
    return simulation, network, one, two


@pytest.mark.parametrize("link", [(1, 2), (2, 1)])
def test_a_cut_in_either_direction_prevents_the_handshake(link: tuple[int, int]) -> None:
    simulation, network, one, two = two_nodes()
    network.links.cut(*link)
    one.ping(2, 1, timeout_us=500 * MS)
    simulation.scheduler.run_until(600 * MS)
    assert (kinds(one), kinds(two)) == ([("lost", 1)], [])
    network.heal()
    simulation.scheduler.run_until(20_000 * MS)
    assert kinds(two) == [], "what was never sent does not arrive"


@pytest.mark.parametrize(("timeout_ms", "arrived"), [(150, []), (250, [("ping", 1)])])
def test_a_request_is_sent_only_if_a_slow_handshake_ends_in_time(timeout_ms: int, arrived: list) -> None:
    simulation, network, one, two = two_nodes()
    network.links.slow_down(1, 2, 200 * MS)
    one.ping(2, 1, timeout_us=timeout_ms * MS)
    simulation.scheduler.run_until(2_000 * MS)
    assert (kinds(one), kinds(two)) == ([("lost", 1)], arrived)


def test_the_host_tries_to_connect_again() -> None:
    simulation, network, one, two = two_nodes()
    network.links.cut(2, 1)
    for number in (1, 2):
        one.ping(2, number, timeout_us=5_000 * MS)
    simulation.scheduler.run_until(1_500 * MS)
    network.heal()
    one.ping(2, 3, timeout_us=5_000 * MS)
    simulation.scheduler.run_until(2_900 * MS)
    assert kinds(two) == []
    simulation.scheduler.run_until(3_100 * MS)
    assert kinds(two) == [("ping", 1), ("ping", 2), ("ping", 3)], "the second SYN is sent again after 3 s"
    assert kinds(one) == [("answer", 1), ("answer", 2), ("answer", 3)]


def test_a_host_gives_up_connecting() -> None:
    simulation, network, one, _ = two_nodes()
    network.links.cut(1, 2)
    one.ping(2, 1, timeout_us=1 << 40)
    simulation.scheduler.run_until(126_000 * MS)
    assert one.seen == []
    simulation.scheduler.run_until(128_000 * MS)
    assert kinds(one) == [("lost", 1)]


def test_a_host_without_power_is_connected_to_once_it_is_back() -> None:
    simulation, _, one, two = two_nodes()
    two.power_off()
    one.ping(2, 1, timeout_us=5_000 * MS)
    simulation.scheduler.run_until(500 * MS)
    assert one.seen == []
    two.start()
    simulation.scheduler.run_until(1_100 * MS)
    assert (kinds(one), kinds(two)) == ([("answer", 1)], [("ping", 1)])


def test_a_stopped_process_refuses_connections() -> None:
    simulation, _, one, two = two_nodes()
    two.kill()
    one.ping(2, 1)
    simulation.scheduler.run_until(5 * MS)
    assert kinds(one) == [("lost", 1)]


def test_blocked_data_arrives_with_the_next_retransmission() -> None:
    simulation, network, one, two = connected()
    network.links.cut(1, 2)
    one.ping(2, 1, timeout_us=1 << 40)
    simulation.scheduler.run_until(4_000 * MS)
    network.heal()
    one.ping(2, 2, timeout_us=1 << 40)
    simulation.scheduler.run_until(6_200 * MS)
    assert two.seen == []
    simulation.scheduler.run_until(6_220 * MS)
    assert kinds(two) == [("ping", 1), ("ping", 2)]


def test_a_link_that_is_cut_again_at_the_retransmission_holds_the_data_back_again() -> None:
    simulation, network, one, two = connected()
    network.links.cut(1, 2)
    one.ping(2, 1, timeout_us=1 << 40)
    for healed_ms, cut_ms in ((1_000, 1_200), (2_000, 2_500)):
        simulation.scheduler.run_until(healed_ms * MS)
        network.heal()
        simulation.scheduler.run_until(cut_ms * MS)
        network.links.cut(1, 2)
    simulation.scheduler.run_until(4_000 * MS)
    assert two.seen == []
    network.heal()
    simulation.scheduler.run_until(6_300 * MS)
    assert kinds(two) == [("ping", 1)]


def test_sent_data_arrives_after_the_sender_is_killed() -> None:
    simulation, _, one, two = connected()
    one.ping(2, 1)
    one.kill()
    simulation.scheduler.run_until(20 * MS)
    assert kinds(two) == [("ping", 1)]


def test_a_killed_servers_response_arrives_before_the_close() -> None:
    simulation, _, one, two = connected()
    one.ping(2, 1)
    while not two.seen:
        simulation.scheduler.run_until(simulation.scheduler.now_us + 10)
    one.ping(2, 2)
    two.kill()
    simulation.scheduler.run_until(20 * MS)
    assert kinds(one) == [("answer", 1), ("lost", 2)]


@pytest.mark.parametrize("how", ["kill", "timeout"])
def test_a_dead_senders_data_can_arrive_after_its_successors(how: str) -> None:
    simulation, network, one, two = connected()
    network.links.cut(1, 2)
    one.ping(2, 1, timeout_us=1_000 * MS)
    simulation.scheduler.run_until(2_000 * MS)
    if how == "kill":
        one.kill()
        one.start()
    network.heal()
    one.ping(2, 2)
    simulation.scheduler.run_until(2_010 * MS)
    assert kinds(two) == [("ping", 2)]
    simulation.scheduler.run_until(4_000 * MS)
    assert kinds(two) == [("ping", 2), ("ping", 1)]
    assert ("answer", 1) not in kinds(one), "the new process did not send that request"


def test_a_closed_connection_is_given_up_sooner_than_an_open_one() -> None:
    for timeout_us, arrives in ((1_000 * MS, False), (1 << 40, True)):
        simulation, network, one, two = connected()
        network.links.cut(1, 2)
        one.ping(2, 1, timeout_us=timeout_us)
        simulation.scheduler.run_until((AGAIN_MS[-1] + 100) * MS)
        network.heal()
        simulation.scheduler.run_until(2 * AGAIN_MS[-1] * MS + 1_000 * MS)
        assert (("ping", 1) in kinds(two)) is arrives


def test_a_host_that_loses_power_sends_nothing_again() -> None:
    for power_off in ("at once", "after the process has died"):
        simulation, network, one, two = connected()
        network.links.cut(1, 2)
        one.ping(2, 1)
        simulation.scheduler.run_until(20 * MS)
        if power_off != "at once":
            one.kill()
        one.power_off()
        network.heal()
        simulation.scheduler.run_until(60_000 * MS)
        assert two.seen == []


def test_a_request_on_the_wire_arrives_after_its_sender_has_lost_power() -> None:
    simulation, network, one, two = connected()
    network.links.slow_down(1, 2, 200 * MS)
    one.ping(2, 1)
    one.power_off()
    simulation.scheduler.run_until(1_000 * MS)
    assert (kinds(one), kinds(two)) == ([], [("ping", 1)])


def test_a_host_without_power_is_silent_and_resets_the_connection_once_it_is_back() -> None:
    simulation, _, one, two = connected()
    two.power_off()
    one.ping(2, 1, timeout_us=60_000 * MS)
    simulation.scheduler.run_until(1_000 * MS)
    assert kinds(one) == []
    two.start()
    one.ping(2, 2, timeout_us=60_000 * MS)
    simulation.scheduler.run_until(2_000 * MS)
    assert (kinds(one), kinds(two)) == ([("lost", 1), ("lost", 2)], [])


def test_a_reset_drops_undelivered_data_of_closed_connections() -> None:
    simulation, network, one, two = connected()
    network.links.cut(1, 2)
    one.ping(2, 1, timeout_us=100 * MS)
    simulation.scheduler.run_until(500 * MS)
    network.reset(1, 2)
    network.heal()
    simulation.scheduler.run_until(60_000 * MS)
    assert two.seen == []


def test_blocked_data_arrives_before_data_sent_during_the_heal():
    for seed in range(20):
        simulation, network, one, two = two_nodes(seed, retransmission_us=1_000)
        one.ping(2, 0)
        simulation.scheduler.run_until(5_000)
        network.links.cut(1, 2)
        for number in range(1, 8):
            one.ping(2, number)
            simulation.scheduler.run_until(simulation.scheduler.now_us + 100)
        network.links.uncut(1, 2)
        one.ping(2, 8)
        simulation.scheduler.run_until(50_000)
        assert [number for kind, number in kinds(two) if kind == "ping"] == list(range(9))


def test_no_data_arrives_after_a_gap_that_a_dead_host_cannot_retransmit():
    arrived = set()
    for seed in range(40):
        simulation, network, one, two = two_nodes(seed)
        one.ping(2, 0)
        simulation.scheduler.run_until(5_000)
        network.links.cut(2, 1)
        for number in range(1, 5):
            one.ping(2, number)
            simulation.scheduler.run_until(simulation.scheduler.now_us + 400)
        network.links.uncut(2, 1)
        two.power_off()
        simulation.scheduler.run_until(100_000)
        answers = [number for kind, number in kinds(one) if kind == "answer"]
        assert answers == list(range(len(answers)))
        arrived.add(len(answers))
    assert 1 in arrived
