"""Each epoch field of the protocol says what checks it."""

import re
from dataclasses import dataclass
from typing import Annotated, Any, get_args, get_origin

import pytest

from fencepost.checkers.suite.registry import CHECKERS
from fencepost.histories.seen_epochs import CONTROLLER, EpochKind
from fencepost.model.cluster.message_epochs import AUTHORITIES, field_types, protocol_types
from fencepost.model.protocol import data, zk_controller
from fencepost.model.protocol.epochs import CheckedBy, Fences, Informs, LeaderEpoch
from fencepost.model.zookeeper import zab

KINDS = [*protocol_types(), *(one for one in vars(zab).values() if getattr(one, "__module__", "") == zab.__name__)]


def uses(hint: Any) -> list[object]:
    if get_origin(hint) is Annotated:
        return [one for one in get_args(hint)[1:] if isinstance(one, Fences | CheckedBy | Informs)]
    return [use for part in get_args(hint) for use in uses(part)]


def unclassified(kinds: list[type]) -> list[str]:
    return [
        f"{kind.__name__}.{name}"
        for kind in kinds
        for name, hint in field_types(kind).items()
        if re.search("epoch|generation", name) and hint is not bool and not uses(hint)
    ]


def test_each_epoch_field_is_classified():
    """Give the field a type of `model.protocol.epochs`."""
    assert {data.ListOffsetsRequest, zab.LeaderInfo} <= set(KINDS)
    assert unclassified(KINDS) == []


def test_a_plain_epoch_field_is_noticed():
    @dataclass
    class NewRequest:
        current_leader_epoch: LeaderEpoch
        member_epoch: int

    assert unclassified([NewRequest]) == ["NewRequest.member_epoch"]


def test_the_rules_that_fields_name_exist_and_only_two_fields_have_none():
    rules = {rule.name for checker in CHECKERS for rule in checker.rules}
    unchecked = [
        f"{kind.__name__}.{name}"
        for kind in KINDS
        for name, hint in field_types(kind).items()
        if any(isinstance(use, CheckedBy) and use.rule not in rules for use in uses(hint))
    ]
    assert unchecked == ["OffsetFetchRequest.member_epoch", "ShareGroupHeartbeatRequest.member_epoch"]


STATE = zk_controller.PartitionState("orders", "id", 0, 1, 1, 7, (1,), 0, (1,))
ORDERS, OWN = (EpochKind.LEADER, "orders-0"), (EpochKind.BROKER, "")


@pytest.mark.parametrize(
    ("message", "authorities"),
    [
        (data.ListOffsetsRequest("orders", 0, data.LATEST, 4), [(ORDERS, 4, None)]),
        (data.OffsetsForLeaderEpochRequest("orders", 0, -1, 4, 2), [(ORDERS, 4, None)]),
        (
            zk_controller.LeaderAndIsrRequest(1, 2, 3, (STATE,)),
            [(CONTROLLER, 2, None), (OWN, 3, None), (ORDERS, 7, "id")],
        ),
        (zk_controller.UpdateMetadataRequest(1, 2, 3, (STATE,), (), is_kraft_controller=True), [(CONTROLLER, 2, None)]),
    ],
)
def test_the_witness_follows_from_the_fields(message, authorities):
    assert AUTHORITIES[type(message)]((message,)) == authorities
