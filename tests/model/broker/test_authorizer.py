"""Authorisation: DENY wins, super users are allowed, and a decision is recorded if the resource has an ACL."""

import dataclasses

import pytest
from model_parts.kernel_nodes import two_nodes
from model_parts.live_cluster import LiveCluster

from fencepost.model.broker.authorizer import Authorizer
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import AccessControlEntryRecord as Acl
from fencepost.model.metadata.records import RemoveAccessControlEntryRecord
from fencepost.model.protocol.controller import AdminRequest

CONFIG = dataclasses.replace(
    KafkaConfig(), authorizer_class_name="StandardAuthorizer", allow_everyone_if_no_acl_found=True
)


def decide(acls: list[Acl], principal: str = "User:x", operation: str = "READ", config: KafkaConfig = CONFIG) -> bool:
    image = MetadataImage()
    for offset, acl in enumerate(acls):
        image.apply(acl, offset)
    return Authorizer(two_nodes()[2], config, image).authorise(principal, operation, "topic", "orders")


@pytest.mark.parametrize(
    ("acls", "operation", "allowed"),
    [
        ([], "READ", True),
        ([Acl("User:x", "READ", "ALLOW", "topic", "orders")], "READ", True),
        ([Acl("User:x", "READ", "ALLOW", "topic", "orders")], "WRITE", False),
        ([Acl("User:y", "READ", "ALLOW", "topic", "orders")], "READ", False),
        ([Acl("User:*", "READ", "ALLOW", "topic", "*")], "READ", True),
        (
            [Acl("User:x", "ALL", "ALLOW", "topic", "*"), Acl("User:x", "READ", "DENY", "topic", "orders")],
            "READ",
            False,
        ),
        ([Acl("User:x", "WRITE", "ALLOW", "topic", "orders")], "DESCRIBE", True),
        ([Acl("User:x", "READ", "DENY", "group", "orders")], "READ", True),
    ],
)
def test_decisions(acls: list[Acl], operation: str, allowed: bool) -> None:
    assert decide(acls, operation=operation) is allowed


def test_super_users_pass_and_closed_clusters_deny() -> None:
    deny = [Acl("User:admin", "ALL", "DENY", "topic", "*")]
    assert decide(deny, principal="User:admin")
    assert not decide([], config=dataclasses.replace(CONFIG, allow_everyone_if_no_acl_found=False))
    assert decide(deny, config=dataclasses.replace(CONFIG, authorizer_class_name=""))


def test_a_decision_is_recorded_if_the_resource_has_an_acl() -> None:
    simulation, _, node, _ = two_nodes()
    image = MetadataImage()
    image.apply(Acl("User:x", "READ", "DENY", "topic", "orders"), 4)
    authorizer = Authorizer(node, CONFIG, image)
    authorizer.authorise("User:x", "READ", "topic", "payments")
    authorizer.authorise("User:x", "READ", "topic", "orders")
    events = [event for event in simulation.recorder.events if event.f == "authorised"]
    assert [(event.key, event.value["allowed"], event.value["metadata_offset"]) for event in events] == [
        ("topic:orders", False, 5)
    ]


def test_a_decision_follows_a_change_of_the_acls() -> None:
    image, deny = MetadataImage(), Acl("User:x", "READ", "DENY", "topic", "orders")
    authorizer = Authorizer(two_nodes()[2], CONFIG, image)
    decisions = [authorizer.authorise("User:x", "READ", "topic", "orders")]
    for offset, record in enumerate((deny, RemoveAccessControlEntryRecord(*deny))):
        image.apply(record, offset)
        decisions.append(authorizer.authorise("User:x", "READ", "topic", "orders"))
    assert decisions == [True, False, True]


def test_the_administrator_is_the_first_super_user() -> None:
    live = LiveCluster(super_users="User:kafka; User:ops", allow_everyone_if_no_acl_found="false")
    assert [client.administrator for client in live.cluster.clients] == ["User:kafka"]
    create = {"name": "orders", "partitions": 1, "replication_factor": 3, "configs": {}}
    errors = [live.ask(1, AdminRequest("create-topic", create, user)).error for user in ("User:admin", "User:kafka")]
    assert errors == ["TOPIC_AUTHORIZATION_FAILED", None]
