"""The questions that `--init` leaves in `fencepost.toml`, where it cannot know a value."""

from collections.abc import Collection
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.text.escaping import printable
from fencepost.histories.text.plurals import count

MARK = "??? "
SAMPLE_QUESTION = MARK + 'What does one look like? Such as {"order_id": "${id}"}'
#: Watching the services can answer these.
WATCHED_KEYS = ("effects", "pipeline", "key", "output-ids", "topic", "value", "script")


def take_questions(tables: dict[str, Any], may_stay: Collection[str] = ()) -> None:
    """Remove the open questions that `--init` left in `fencepost.toml`.

    Raises InputError for a question whose key is not in `may_stay`.
    """
    if questions := {path: text for path, text in _taken(tables, ()).items() if path[-1] not in may_stay}:
        (first, text), *others = ((".".join(path), text) for path, text in questions.items())
        more = f"; also {', '.join(name for name, _ in others):.300}" if others else ""
        raise InputError(printable(f"answer {count(len(questions), 'question')} first. {first}: {text:.200}{more}"))


def without_questions(tables: dict[str, Any]) -> dict[str, Any]:
    """Remove the open questions, with each service, feed or dependency that is incomplete without its answer."""
    for path in _taken(tables, ()):
        if path[2:] and path[-1] not in WATCHED_KEYS:
            tables[path[0]].pop(path[1], None)
    return tables


def _taken(table: dict[str, Any], path: tuple[str, ...]) -> dict[tuple[str, ...], str]:
    questions: dict[tuple[str, ...], str] = {}
    for key, value in list(table.items()):
        if isinstance(value, dict):
            questions |= _taken(value, (*path, key))
        elif isinstance(value, str) and value.startswith(MARK):
            questions[*path, key] = table.pop(key).removeprefix(MARK)
    return questions
