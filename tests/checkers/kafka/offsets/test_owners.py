"""The rules for offsets in ZooKeeper: each with a history that violates it, and a similar one that does not."""

from typing import Any

import pytest
from written.checked_history import result_of
from written.partition_history import INFO, KEY, OK, PartitionHistory

from fencepost.checkers.kafka.offsets import owners

GROUP = "g"
STALE, MONOTONE = "CommittedOffsetNeverOverwrittenByStaleGeneration", "CommittedOffsetMonotonePerOwner"


class Znodes(PartitionHistory):
    """A history of a group in ZooKeeper. Consumers c1 and c2 have sessions 11 and 12. Zxids are automatic."""

    def __init__(self, **header: Any) -> None:
        super().__init__(mode="zk", clients=[1001, 1002, 1003], **header)
        self.zxid = 0x100000000

    def owns(self, consumer: str | None, session: int) -> None:
        self.zxid += 1
        self.observe(
            "partition-owned", 201, GROUP, {"partition": KEY, "owner": consumer, "session": session, "zxid": self.zxid}
        )

    def writes_offset(self, offset: int, session: int) -> int:
        self.zxid += 1
        self.observe(
            "offset-commit-accepted",
            201,
            GROUP,
            {"store": "zookeeper", "session": session, "offsets": {KEY: offset}, "zxid": self.zxid},
        )
        return self.zxid

    def commits(self, offset: int, session: int, process: int = 1, answer: str = OK) -> int:
        value = {"offsets": {KEY: offset}, "member": f"c{session - 10}"}
        self.add("invoke", "commit-offsets", process=process, key=GROUP, value=value)
        zxid = self.writes_offset(offset, session)
        self.completes(
            "commit-offsets", GROUP, answer, {**value, "zxids": {KEY: zxid}} if answer == OK else None, process
        )
        return zxid

    def reads(
        self,
        offset: int,
        zxid: int | None = None,
        kafka: int | None = None,
        f: str = "final-offsets",
        stable: bool = True,
        **epochs: int,
    ) -> None:
        value: dict[str, Any] = {
            "offsets": {KEY: max(offset, -1 if kafka is None else kafka)},
            "zxids": {KEY: self.zxid if zxid is None else zxid},
        }
        if kafka is not None:
            value["stores"] = {"kafka": {KEY: kafka}, "zookeeper": {KEY: offset}}
        self.asks(f, GROUP, {"partitions": [KEY], "require_stable": stable}, OK, value, 2, **epochs)

    def found(self) -> dict[str, int]:
        result = result_of(self.header, self.events, owners.OffsetOwners)
        self.violations = result.violations
        return result.counts


# --- owners -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("offset", "rules"), [(50, {STALE: 1, MONOTONE: 1}), (120, {STALE: 1})])
def test_a_commit_of_a_former_owner_is_stale(offset: int, rules: dict[str, int]) -> None:
    history = Znodes()
    history.owns("c1", 11)
    history.commits(40, 11)
    history.owns(None, 11)
    history.owns("c2", 12)
    history.commits(100, 12, 2)
    history.commits(offset, 13)
    assert history.found() == rules
    violation = history.violations[0]
    assert f"Consumer c3 of group g committed offset {offset} of {KEY}" in violation.message
    assert "but c2 has owned it" in violation.message
    assert "offsets.storage=zookeeper, a commit does not check the owner" in violation.message
    assert violation.node == 1002


def test_an_owner_may_go_back_by_itself() -> None:
    history = Znodes()
    history.owns("c1", 11)
    history.commits(40, 11)
    history.commits(10, 11)
    assert history.found() == {}


def test_any_consumer_may_commit_for_a_partition_without_an_owner() -> None:
    history = Znodes()
    history.owns("c1", 11)
    history.owns(None, 11)
    history.commits(40, 13)
    assert history.found() == {}


def test_a_commit_before_the_claim_does_not_bind_the_next_owner() -> None:
    history = Znodes()
    history.owns("c1", 11)
    history.commits(100, 11)
    history.owns(None, 11)
    history.owns("c2", 12)
    history.commits(50, 12)
    assert history.found() == {}


def test_a_zombies_lower_offset_before_the_owners_first_commit_is_stale_only() -> None:
    history = Znodes()
    history.commits(100, 11)
    history.owns("c2", 12)
    history.commits(50, 13)
    assert history.found() == {STALE: 1}


def test_a_later_session_of_the_owner_itself_may_commit_before_its_last_one_is_over() -> None:
    history = Znodes()
    history.owns("c2", 11)
    history.commits(50, 12)
    assert history.found() == {}


def test_a_write_that_matches_no_operation_is_not_checked() -> None:
    history = Znodes()
    history.owns("c2", 12)
    history.writes_offset(50, 13)
    assert history.found() == {}


def test_the_message_names_the_setting_that_permits_it() -> None:
    history = Znodes(consumer_config={"dual.commit.enabled": "true"})
    history.owns("c2", 12)
    history.commits(50, 13)
    assert history.found() == {STALE: 1}
    assert "dual.commit.enabled=true, a commit does not check the owner" in history.violations[0].message


# --- two stores -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("f", ["final-offsets", "fetch-offsets"])
@pytest.mark.parametrize(("kafka", "broken"), [(7, False), (9, True), (5, True)])
def test_two_stores_agree_when_no_commit_is_in_progress(kafka: int, broken: bool, f: str) -> None:
    history = Znodes()
    history.commits(7, 11)
    history.reads(7, kafka=kafka, f=f)
    assert history.found() == ({"OffsetStoresAgree": 1} if broken else {})


def test_a_server_that_is_behind_proves_nothing() -> None:
    history = Znodes()
    before = history.commits(7, 11)
    history.commits(9, 11)
    history.reads(7, before, kafka=9)
    assert history.found() == {}


def test_a_read_of_unstable_offsets_proves_nothing() -> None:
    history = Znodes()
    history.commits(7, 11)
    history.reads(7, kafka=5, f="fetch-offsets", stable=False)
    assert history.found() == {}


@pytest.mark.parametrize("f", ["final-offsets", "fetch-offsets"])
def test_stores_that_are_read_while_a_commit_is_open_may_differ(f: str) -> None:
    history = Znodes()
    history.add("invoke", "commit-offsets", process=1, key=GROUP, value={"offsets": {KEY: 9}, "member": "c1"})
    history.reads(7, kafka=9, f=f)
    assert history.found() == {}


@pytest.mark.parametrize(("partition", "is_checked"), [(KEY, False), ("other-0", True)])
def test_an_open_commit_exempts_only_its_partition_and_that_is_counted(partition: str, is_checked: bool) -> None:
    history = Znodes()
    history.add("invoke", "commit-offsets", process=1, key=GROUP, value={"offsets": {partition: 9}, "member": "c1"})
    history.reads(7, kafka=9)
    result = result_of(history.header, history.events, owners.OffsetOwners)
    assert (len(result.violations), len(result.unchecked)) == (is_checked, not is_checked)


def test_a_read_during_which_a_commit_starts_proves_nothing() -> None:
    history = Znodes()
    history.add("invoke", "final-offsets", process=2, key=GROUP, value={"partitions": [KEY]})
    history.commits(9, 11)
    history.completes(
        "final-offsets",
        GROUP,
        OK,
        {"offsets": {KEY: 9}, "zxids": {KEY: history.zxid}, "stores": {"kafka": {KEY: 9}, "zookeeper": {KEY: 7}}},
        2,
    )
    assert history.found() == {}


# --- the rules of committed offsets -----------------------------------------------------------------------------------


@pytest.mark.parametrize(("offset", "broken"), [(7, False), (5, True), (-1, True), (9, True)])
def test_a_server_returns_the_last_commit_that_it_knows(offset: int, broken: bool) -> None:
    history = Znodes()
    history.commits(5, 11)
    history.commits(7, 11)
    history.reads(offset, f="fetch-offsets")
    assert history.rules() == ({"CommittedOffsetReadable": 1} if broken else {})


def test_a_server_may_lag_but_must_return_what_it_has_applied() -> None:
    history = Znodes()
    first = history.commits(5, 11)
    second = history.commits(7, 11)
    history.reads(5, first, f="fetch-offsets")
    assert history.rules() == {}
    history.reads(5, second, f="fetch-offsets")
    assert history.rules() == {"CommittedOffsetReadable": 1}
    assert f"a ZooKeeper server at zxid {second:#x}" in history.message("CommittedOffsetReadable")
    assert f"with zxid {second:#x}" in history.message("CommittedOffsetReadable")


def test_what_a_server_does_not_know_yet_it_cannot_return() -> None:
    history = Znodes()
    first = history.commits(5, 11)
    history.commits(7, 11)
    history.reads(7, first, f="fetch-offsets")
    assert history.rules() == {"CommittedOffsetReadable": 1}


def test_an_indeterminate_commit_may_be_read() -> None:
    history = Znodes()
    history.commits(5, 11)
    history.commits(7, 11, answer=INFO)
    history.reads(7, f="fetch-offsets")
    assert history.rules() == {}


@pytest.mark.parametrize(("kafka", "zookeeper", "broken"), [(6, 7, 0), (6, 5, 1), (-1, 7, 1), (-1, -1, 2)])
def test_each_store_is_checked_separately(kafka: int, zookeeper: int, broken: int) -> None:
    history = Znodes()
    history.commits(7, 11)
    history.add("invoke", "commit-offsets", process=1, key=GROUP, value={"offsets": {KEY: 6}, "member": "c1"})
    history.observe(
        "offset-commit-accepted",
        1,
        GROUP,
        {
            "member": "",
            "instance": None,
            "offsets": {KEY: 6},
            "current_member_of_instance": None,
            "record_offsets": {KEY: 3},
            "partition": "__consumer_offsets-1",
        },
        generation=-1,
        current_generation=0,
        coordinator_epoch=4,
    )
    history.completes(
        "commit-offsets",
        GROUP,
        OK,
        {"offsets": {KEY: 6}, "record_offset": 3, "partition": "__consumer_offsets-1", "zxids": {}},
        1,
        coordinator_epoch=4,
    )
    history.reads(zookeeper, kafka=kafka, f="fetch-offsets", coordinator_epoch=4)
    assert history.rules() == ({"CommittedOffsetReadable": broken} if broken else {})
