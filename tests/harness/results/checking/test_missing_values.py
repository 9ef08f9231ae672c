"""A null where a model computes with a number has a default, or is refused with its line."""

import pytest
from foreign.history_files import op, write_lines

from fencepost import check_history
from fencepost.histories.errors import InputError


@pytest.mark.parametrize(("result", "verdict"), [(1, "valid"), (2, "invalid")])
def test_add_and_get_without_an_amount_adds_one(tmp_path, result, verdict):
    path = write_lines(tmp_path / "history.jsonl", op("add-and-get", None, result), op("read", None, result))
    assert check_history(path, model="counter").verdict == verdict


def test_a_join_without_a_generation_is_refused(tmp_path):
    with pytest.raises(InputError, match="join should return a generation's number"):
        check_history(write_lines(tmp_path / "history.jsonl", op("join"), op("fetch")), model="consumer-offset")
