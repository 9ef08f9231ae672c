"""The details of a violation survive `results.json`, whichever version wrote it."""

import json

from fencepost.checkers.core.details import NO_DETAILS, Details


def test_details_are_read_back_and_only_those_that_are_set_are_stored() -> None:
    details = Details(since_us=0, input=("orders-0", 2), nodes=(1,))
    stored = json.loads(json.dumps(details.to_data()))
    assert stored == {"nodes": [1], "since_us": 0, "input": ["orders-0", 2]}
    assert Details.from_data(stored) == details


def test_another_version_may_have_stored_none_or_more() -> None:
    assert Details.from_data({}) == NO_DETAILS
    assert Details.from_data({"keys": ["billing"], "racks": ["a"]}) == Details(keys=("billing",))
