"""Which request a coordinator was handling."""

import pytest
from written.written_history import WrittenHistory

from fencepost.checkers.state.exchanges import Exchanges
from fencepost.histories import vocabulary as ev


@pytest.mark.parametrize(("why", "is_handled"), [("left", True), ("rebalance-timeout", False)])
def test_a_timeout_is_not_the_work_of_a_request_of_the_same_instant(why, is_handled):
    history, exchanges = WrittenHistory(), Exchanges()
    request = history.observe("group-request", 11, {"request": 1}, "billing", at_us=5)
    removal = history.observe("group-member-removed", 11, {"why": why}, "billing", at_us=5)
    for event in (request, removal):
        exchanges.feed(event)
    assert exchanges.handled_at(ev.GroupRequest, removal) == (request if is_handled else None)
