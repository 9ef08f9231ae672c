"""NoSupersededRole on whole Kafka, where a broker's heartbeat shows what it has applied."""

import pytest
from written.partition_history import PartitionHistory
from written.tolerated_history import checked

from fencepost.histories.vocabulary import OBSERVATIONS


class DeposedLeader(PartitionHistory):
    """Broker 1 has led orders-0 in epoch 0. The last committed record makes broker 2 the leader."""

    def __init__(self) -> None:
        super().__init__(target="kafka", observations=list(OBSERVATIONS))
        self.leads(1, 0, (1, 2, 3))
        self.commit(self.change((2, 3), 2))

    def reports(self, metadata_offset: int) -> None:
        value = {"request": 1, "api": "heartbeat", "from": 1, "metadata_offset": metadata_offset}
        self.observe("controller-request", 101, None, value)

    def appends(self, role: str = "leader") -> None:
        self.about("log-append", 1, {"base_offset": 0, "records": ["a"], "role": role}, leader_epoch=0)

    def broken(self) -> list[str]:
        results = checked(self.header, self.events, "superseded-roles")
        return [one.rule for result in results for one in result.violations]


@pytest.mark.parametrize(("behind", "broken"), [(0, ["NoSupersededRole"]), (1, [])])
def test_a_leader_stops_appending_once_it_has_reported_the_end_of_its_role(behind: int, broken: list[str]) -> None:
    history = DeposedLeader()
    history.reports(history.offset - 1 - behind)
    history.appends()
    assert history.broken() == broken


def test_it_may_still_send_an_earlier_proposal_and_copy_records_of_its_old_epoch() -> None:
    history = DeposedLeader()
    history.reports(history.offset - 1)
    history.about("isr-proposed", 1, {"isr": [1, 2], "maximal_isr": [1, 2, 3]}, leader_epoch=0, partition_epoch=0)
    history.appends("follower")
    assert history.broken() == []
