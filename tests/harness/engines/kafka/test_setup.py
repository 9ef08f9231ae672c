"""The feature levels that the settings of a run in virtual time ask for."""

import pytest

from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.histories.errors import InputError
from fencepost.model.configuration.shape import Shape

TRANSACTIONS, ELR = "transaction.version", "eligible.leader.replicas"


def setup_of(release: str, servers: dict[str, str], features: dict[str, int] | None = None) -> VirtualSetup:
    return VirtualSetup("kraft", Shape(3, brokers=3), release, False, servers, {}, {}, features=features or {})


@pytest.mark.parametrize(
    ("release", "servers", "levels", "protocol"),
    [
        ("4.4.0", {}, {}, 2),
        ("4.4.0", {TRANSACTIONS: "1"}, {TRANSACTIONS: 1}, 1),
        ("4.4.0", {f"{ELR}.enable": "false"}, {f"{ELR}.version": 0}, 2),
        ("4.0.0", {f"{ELR}.enable": "true"}, {f"{ELR}.version": 1}, 2),
        ("3.9.1", {TRANSACTIONS: "1", f"{ELR}.enable": "false"}, {}, 1),
    ],
)
def test_a_setting_that_kafka_ignores_in_its_file_becomes_a_feature_level(
    release: str, servers: dict[str, str], levels: dict[str, int], protocol: int
) -> None:
    setup = setup_of(release, servers)
    assert (setup.levels, setup.transaction_version) == (levels, protocol)


def test_a_setting_replaces_the_level_of_a_stored_run() -> None:
    assert setup_of("4.4.0", {}, {TRANSACTIONS: 1}).levels == {TRANSACTIONS: 1}
    assert setup_of("4.4.0", {TRANSACTIONS: "2"}, {TRANSACTIONS: 1}).levels == {TRANSACTIONS: 2}


def test_a_feature_that_the_release_lacks_is_refused() -> None:
    with pytest.raises(InputError, match=r"transaction\.version=2: Kafka 3\.9 does not have this"):
        _ = setup_of("3.9.1", {TRANSACTIONS: "2"}).levels
