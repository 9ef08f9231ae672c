"""Each allowed or denied request is a read of the ACLs."""

from typing import Any

import pytest
from written.checked_history import result_of
from written.real_history import ClientHistory

from fencepost.checkers.core.claims import Count
from fencepost.checkers.kafka.specification.access import Access
from fencepost.histories.event import FAIL, INFO, OK

ALLOW = {"principal": "User:*", "operation": "ALL", "permission": "ALLOW"}
DENY = {"principal": "User:client1", "operation": "WRITE", "permission": "DENY"}
PRODUCE = ("produce", "clicks-0", {"records": ["p1-1"], "acks": -1}, {})
DENIED = {"type_": FAIL, "error": "TOPIC_AUTHORIZATION_FAILED"}


def with_denial(resource: str = "topic:clicks", operation: str = "WRITE", **properties: str) -> ClientHistory:
    """Each event of this simulation is a second after the one before, so a change has spread by the next request."""
    history = ClientHistory(
        target=None,
        scheduled_operations=1,
        has_config_permissions=True,
        recovery_us={"connections": 0, "quorum": 3_000_000, "brokers": 0},
        observations=["group-member-expired"],
        clients=[1001, 1002],
        principals=["User:client0", "User:client1"],
        properties={"allow.everyone.if.no.acl.found": "true", **properties},
    )
    history.ask("create-acl", resource, ALLOW, {})
    history.ask("create-acl", resource, {**DENY, "operation": operation}, {})
    return history


def rules(history: ClientHistory) -> list[str]:
    result = result_of(history.header, history.recorder.events, Access)
    assert not result.crashed, result.notes
    return [violation.rule for violation in result.violations]


@pytest.mark.parametrize(
    ("process", "outcome", "expected"),
    [(1, {}, ["DenialEnforced"]), (1, DENIED, []), (0, {}, []), (0, DENIED, ["NoFalseRefusal"])],
)
def test_only_the_denied_client_is_denied(process: int, outcome: dict[str, Any], expected: list[str]) -> None:
    history = with_denial()
    history.ask(*PRODUCE, process=process, **outcome)
    assert rules(history) == expected


@pytest.mark.parametrize(
    ("deletion", "outcomes", "expected"),
    [
        (OK, [{}], []),
        (OK, [DENIED], ["NoFalseRefusal"]),
        (FAIL, [{}], ["DenialEnforced"]),
        (INFO, [DENIED, {}], []),
        (INFO, [{}, DENIED], ["NoFalseRefusal"]),
    ],
)
def test_a_denial_ends_once_with_its_deletion(deletion: str, outcomes: list[Any], expected: list[str]) -> None:
    history = with_denial()
    history.ask("delete-acl", "topic:clicks", DENY, {}, type_=deletion)
    for outcome in outcomes:
        history.ask(*PRODUCE, process=1, **outcome)
    assert rules(history) == expected


@pytest.mark.parametrize(
    ("node", "is_before", "waited_s", "expected"),
    [
        (2, True, 1, []),
        (2, True, 2, ["NoFalseRefusal"]),
        (2, False, 0, ["NoFalseRefusal"]),
        (1001, True, 0, ["NoFalseRefusal"]),
    ],
)
def test_a_broker_may_lack_only_the_changes_since_a_fault_on_a_server_began(
    node: int, is_before: bool, waited_s: int, expected: list[str]
) -> None:
    history = with_denial()
    for is_fault in (is_before, not is_before):
        if is_fault:
            history.recorder.fault(history.now_us, "hold", node, {"nodes": [node], "duration_us": 1_000_000})
        else:
            history.ask("delete-acl", "topic:clicks", DENY, {})
    history.wait(waited_s)
    history.ask(*PRODUCE, process=1, **DENIED)
    assert rules(history) == expected


@pytest.mark.parametrize(
    ("operation", "resource", "request_", "expected"),
    [
        ("WRITE", "topic:cl (prefixed)", PRODUCE, 1),
        ("WRITE", "topic:orders", PRODUCE, 0),
        ("WRITE", "topic:clicks", ("produce", "clicks-0", {"records": ["p1-1"], "acks": 0}, {}), 0),
        ("READ", "topic:clicks", ("poll", None, {"group": "g"}, {"records": {"clicks-0": [[0, "p0-1"]]}}), 1),
        ("READ", "topic:clicks", ("poll", None, {"group": "g"}, {"records": {}}), 0),
        ("READ", "group:g", ("commit-offsets", "g", {"offsets": {"clicks-0": 4}}, {}), 1),
        ("READ", "topic:*", ("commit-offsets", "g", {"offsets": {"clicks-0": 4}}, {}), 1),
        ("READ", "topic:a", ("commit-offsets", "g", {"offsets": {"a-0": 4, "b-0": 1}}, {"offsets": {"b-0": 1}}), 0),
        ("READ", "group:g", ("fetch-offsets", "g", {"partitions": ["clicks-0"]}, {}), 0),
        ("ALL", "group:g", ("fetch-offsets", "g", {"partitions": ["clicks-0"]}, {}), 1),
        ("ALL", "topic:clicks", ("describe-config", "clicks", {}, {"entries": {}, "node": 1}), 1),
    ],
)
def test_which_rights_a_request_needs(operation: str, resource: str, request_: Any, expected: int) -> None:
    history = with_denial(resource, operation)
    history.ask(*request_, process=1)
    assert len(rules(history)) == expected


@pytest.mark.parametrize(("is_complete", "expected"), [(True, []), (False, ["AcknowledgedMetadataWrite"])])
def test_a_listing_has_all_acls_of_its_resource(is_complete: bool, expected: list[str]) -> None:
    history = with_denial()
    entries = {"User:* ALL ALLOW": "ALLOW"} | ({"User:client1 WRITE DENY": "DENY"} if is_complete else {})
    history.ask("describe-acls", "topic:clicks", {}, {"entries": entries, "node": 1})
    assert rules(history) == expected


def test_super_users_and_brokers_without_an_authorizer_are_not_checked() -> None:
    history = with_denial(**{"super.users": "User:admin;User:client1"})
    history.ask(*PRODUCE, process=1)
    assert rules(history) == []
    assert "access" not in with_denial(**{"authorizer.class.name": ""}).results()


@pytest.mark.parametrize(("has_fault", "strict"), [(False, 1), (True, 0)])
def test_the_result_counts_the_reads_that_could_not_be_stale(has_fault: bool, strict: int) -> None:
    history = with_denial()
    if has_fault:
        history.recorder.fault(0, "hold", 2, {"nodes": [2], "duration_us": 9_000_000})
    history.ask(*PRODUCE)
    (claim,) = result_of(history.header, history.recorder.events, Access).claims
    assert (claim.counts[Count.READS], claim.counts[Count.STRICT_READS]) == (1, strict)
