"""The rules about unfencing, fencing and controlled shutdown, on small example histories."""

import pytest
from written.written_history import WrittenHistory


@pytest.mark.parametrize(
    ("state", "reported", "about"),
    [
        ("UNFENCED", [[3, 41]], None),
        ("UNFENCED", [[3, 40]], "unfenced broker 3, although broker 3"),
        ("SHUTDOWN_NOW", [[1, 41], [2, 55]], None),
        ("SHUTDOWN_NOW", [], None),
        ("SHUTDOWN_NOW", [[1, 41], [2, 40]], "ended the controlled shutdown of broker 3, although broker 2"),
    ],
)
def test_brokers_have_applied_what_they_must_know(state: str, reported: list[list[int]], about: str | None) -> None:
    history = WrittenHistory(observations=["broker-changed"])
    value = {"broker": 3, "state": state, "awaited_offset": 41, "reported": reported}
    history.observe("broker-changed", 101, value, broker_epoch=41)
    violations = history.violations("BrokersCaughtUpFirst")
    assert [about in violation.message for violation in violations] == ([] if about is None else [True])


@pytest.mark.parametrize("leads", [None, [], ["orders-0"], ["orders-0", "orders-1"]])
def test_a_broker_shuts_down_only_when_it_leads_nothing(leads: list[str] | None) -> None:
    """Histories of earlier versions do not list the leaderships."""
    history = WrittenHistory(observations=["broker-changed"])
    value = {
        "broker": 3,
        "state": "SHUTDOWN_NOW",
        "awaited_offset": 41,
        "reported": [],
        **({} if leads is None else {"leads": leads}),
    }
    history.observe("broker-changed", 101, value, broker_epoch=41)
    found = [violation.key for violation in history.violations("ShutdownLeadsNothing")]
    assert found == (["orders-0"] if leads else [])


@pytest.mark.parametrize(
    ("awaited", "meanwhile", "broken"),
    [
        (41, None, 0),
        (47, None, 1),
        (47, "controller-claimed", 0),
        (47, "RegisterBrokerRecord", 0),
        (-1, None, 1),
        (-1, "controller-claimed", 0),
    ],
)
def test_a_shutdown_waits_for_one_change(awaited: int, meanwhile: str | None, broken: int) -> None:
    """It waits for no other offset, unless a new epoch or incarnation has begun."""
    history = WrittenHistory(observations=["broker-changed", "controller-claimed", "metadata-write"])
    leaving = ["BrokerRegistrationChangeRecord", {"broker_id": 3, "in_controlled_shutdown": True}]
    write = {"base_offset": 40, "end_offset": 42, "records": [leaving, ["PartitionChangeRecord", {}]]}
    history.observe("metadata-write", 101, write, controller_epoch=4)
    if meanwhile == "controller-claimed":
        history.observe(meanwhile, 101, {"next_offset": 45, "epoch_start_offset": 44}, controller_epoch=6)
    elif meanwhile is not None:
        again = {"base_offset": 42, "end_offset": 43, "records": [[meanwhile, {"broker_id": 3}]]}
        history.observe("metadata-write", 101, again, controller_epoch=4)
    value = {"broker": 3, "state": "SHUTDOWN_NOW", "awaited_offset": awaited, "reported": [[1, 50]]}
    history.observe("broker-changed", 101, value, broker_epoch=30)
    assert len(history.violations("ShutdownAwaitsOneChange")) == broken


@pytest.mark.parametrize(("silent_us", "broken"), [(900_000, 0), (899_999, 1), (None, 0)])
def test_only_a_silent_broker_is_fenced_for_missing_heartbeats(silent_us: int | None, broken: int) -> None:
    """The silence is unknown if no heartbeat has arrived since the controller became active."""
    history = WrittenHistory(observations=["broker-changed"], timing={"broker_session_timeout_us": 900_000})
    heard = {} if silent_us is None else {"silent_us": silent_us}
    value = {"broker": 3, "state": "FENCED", "awaited_offset": -1, "reported": [], **heard}
    history.observe("broker-changed", 101, value, broker_epoch=30)
    assert len(history.violations("NoSpuriousFencing")) == broken
