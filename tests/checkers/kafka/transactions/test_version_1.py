"""A violation names KAFKA-17754 only if a delayed request of protocol version 1 explains it."""

import pytest

from fencepost.harness.runs.run import run
from fencepost.harness.schedules.bug_reproductions import bug_reproduction


@pytest.mark.parametrize(("bug_id", "is_named"), [("KAFKA-17754", True), ("KAFKA-6119", False)])
def test_only_a_delayed_request_is_the_known_flaw(bug_id, is_named):
    results = run(bug_reproduction(bug_id).run).results
    messages = [violation.message for result in results for violation in result.violations]
    assert {"This is KAFKA-17754" in message for message in messages} == {is_named}
