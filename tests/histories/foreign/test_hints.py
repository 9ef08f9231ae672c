"""A message never proposes an option that would hide a violation."""

import re
from pathlib import Path

import pytest
from foreign.history_files import op, write_lines

from fencepost import check_history
from fencepost.histories.errors import InputError


def stale(fields, has_process: bool = True) -> list[dict]:
    """A stale read by the first writer. `fields` gives more fields for a line's number and its client."""
    lines = [*op("write", 1, 1), *op("write", 2, 2, both={"process": 1}), *op("read", None, 1)]
    return [
        {**line, **fields(number, line["process"] if has_process else line.pop("process"))}
        | ({} if has_process else {"process": None})
        for number, line in enumerate(lines)
    ]


def verdict_after_hints(path: Path) -> str:
    """Follow every option that a message spells out, and ignore a field if it spells out none."""
    fields: dict[str, str] = {}
    for _ in range(3):
        try:
            return check_history(path, "register", fields=fields).verdict
        except InputError as error:
            for theirs, ours in re.findall(r"--field (\w+)=(\w+)", str(error)):
                fields.setdefault(theirs, ours.replace("NAME", "ignore"))
    return "refused"


@pytest.mark.parametrize("has_process", [True, False])
@pytest.mark.parametrize(
    "fields",
    [
        lambda _, client: {"p": client},
        lambda _, client: {"who": f"c{client}"},
        lambda _, client: {"colour": client},
        lambda number, _: {"wall": f"10:00:0{number}"},
        lambda number, _: {"zeit": f"10:00:0{number}"},
        lambda number, _: {"nonce": f"n{number}"},
        lambda number, _: {"obj_ref": f"n{number}"},
        lambda number, _: {"retried": number != 3} if number % 2 else {},
        lambda number, _: {"fast": number != 3} if number % 2 else {},
    ],
)
def test_following_the_hints_keeps_the_violation(tmp_path: Path, fields, has_process):
    assert verdict_after_hints(write_lines(tmp_path / "h", stale(fields, has_process))) == "invalid"


def test_a_process_under_another_name_is_suggested(tmp_path: Path):
    lines = stale(lambda _, client: {"p": client}, has_process=False)
    with pytest.raises(InputError, match="if p is the process, add --field p=process"):
        check_history(write_lines(tmp_path / "h", lines), "register")
    keyed = [{**line, "key": "k"} for line in lines]
    assert "add --field p=process" in check_history(write_lines(tmp_path / "h", keyed), "register").words()
    reads = [
        {"p": client, "type": type_, "f": "read", "value": value}
        for type_, value in (("invoke", None), ("ok", 1))
        for client in (0, 1)
    ]
    with pytest.raises(InputError, match=r"2 are open.*add --field p=process"):
        check_history(write_lines(tmp_path / "h", reads), "register")


@pytest.mark.parametrize(
    ("name", "level"),
    [
        ("read-atomic", "read-atomic"),
        ("Snapshot_Isolation", "snapshot-isolation"),
        ("serializability", "serializable"),
        ("PL-2", "read-committed"),
        ("causal", "strong-session-causal"),
    ],
)
def test_a_level_given_as_the_model_points_to_the_option(name, level):
    with pytest.raises(InputError, match=f"use --model rw-register .* --level {level}(;|$)"):
        check_history("h", name)
