"""What the history says about a replaced member's commit."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from fencepost.model.broker.recorded_requests import _OF_GROUPS, _OF_TRANSACTIONS, RequestRecorder
from fencepost.model.protocol.group import OffsetCommitRequest, OffsetCommitResponse


@pytest.mark.parametrize(("denied", "is_accepted"), [(("orders", "clicks"), False), (("orders",), True), ((), True)])
def test_a_commit_is_not_accepted_if_all_its_topics_are_refused(denied: tuple[str, ...], is_accepted: bool) -> None:
    group = SimpleNamespace(state="Stable", static_members={"instance": "new"})
    node, groups = Mock(), Mock(loaded_shard_of=lambda _: (SimpleNamespace(groups={"g": group}), None))
    response = OffsetCommitResponse(None, refused=dict.fromkeys(denied, "TOPIC_AUTHORIZATION_FAILED"))
    handlers = dict.fromkeys((*_OF_GROUPS, *_OF_TRANSACTIONS), lambda _, reply: reply.send(response))
    offsets = ((("orders", 0), 5, 0), (("clicks", 0), 5, 0))
    request = OffsetCommitRequest(group="g", member_id="old", instance_id="instance", generation=3, offsets=offsets)
    RequestRecorder(node, groups).around(handlers)[OffsetCommitRequest](request, Mock())
    assert ("request-accepted" in [call.args[0] for call in node.observe.call_args_list]) == is_accepted
