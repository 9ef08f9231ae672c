"""A share consumer's wait for a heartbeat is recorded only if it is long."""

from unittest.mock import Mock

import pytest

from fencepost.harness.engines.kafka.evidence.messages import Body, Exchange, Moment
from fencepost.harness.engines.kafka.evidence.share_heartbeats import ShareHeartbeats
from fencepost.histories import vocabulary as ev


@pytest.mark.parametrize("end", [Moment.RESPONSE_READ, Moment.REQUEST_WRITTEN])
@pytest.mark.parametrize(("waited_us", "is_recorded"), [(999_999, False), (1_000_000, True)])
def test_a_wait_ends_with_the_response_or_the_next_heartbeat(end: Moment, waited_us: int, is_recorded: bool) -> None:
    journal, clock = Mock(), Mock(return_value=5)
    handlers = {moment: handler for _, moment, handler in ShareHeartbeats(journal, clock).subscriptions()}
    heartbeat = Exchange(1, "ShareGroupHeartbeat", 1, 1001, 2, Body(groupId="g", memberId="m", memberEpoch=3))
    handlers[Moment.REQUEST_WRITTEN](heartbeat)
    clock.return_value += waited_us
    handlers[end](heartbeat)
    delay = ev.ShareHeartbeatDelayed, 1001, "g", {"sent_us": 5, "is_joining": False}
    assert [call.args for call in journal.add.call_args_list] == [delay] * is_recorded
