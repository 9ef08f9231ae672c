"""The typed readers agree with what the model records."""

from typing import get_type_hints

import pytest
from locations import FORMAT_1

from fencepost import read_history
from fencepost.checkers.core import observations
from fencepost.checkers.core.observations import DiskLost, Epochs, OptionalEpochs, Reader
from fencepost.checkers.kafka.zookeeper import observations as zookeeper_observations
from fencepost.histories.event import OBSERVE, Event
from fencepost.histories.store import history_file
from fencepost.histories.vocabulary import OBSERVATIONS

READERS = [
    each
    for module in (observations, zookeeper_observations)
    for each in vars(module).values()
    if isinstance(each, type) and issubclass(each, Reader)
]


@pytest.fixture(scope="module")
def recorded() -> list[Event]:
    return [event for run in ("kraft-1", "zk-1") for event in read_history(history_file(FORMAT_1 / run)).events]


@pytest.mark.parametrize("reader", [reader for reader in READERS if reader.reads])
def test_stored_histories_have_the_required_fields_of_each_reader(reader, recorded):
    assert set(reader.reads) <= set(OBSERVATIONS)
    required = {name for name in get_type_hints(reader) if not hasattr(reader, name)}
    events = [event for event in recorded if event.f in reader.reads and event.type == OBSERVE and not event.error]
    assert not events or any(required <= set(event.value) for event in events)


def test_a_missing_field_is_an_error_unless_it_has_a_default():
    event = Event(0, 0, OBSERVE, "disk-lost", value={"damaged": True}, epochs={"leader_epoch": 3})
    assert (DiskLost(event).damaged, DiskLost(event).wiped) == (True, False)
    assert (Epochs(event).leader_epoch, OptionalEpochs(event).broker_epoch) == (3, -1)
    for reader, name in ((DiskLost, "from_offset"), (Epochs, "broker_epoch")):
        with pytest.raises(AttributeError, match=name):
            getattr(reader(event), name)
    assert event.value == {"damaged": True}
