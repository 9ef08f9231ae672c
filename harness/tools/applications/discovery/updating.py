"""`--init --update`: adds what watching has found to a file that `--init` wrote, and keeps the user's edits."""

import os
import shutil
import tempfile
import tomllib
from collections.abc import Collection, Mapping, MutableMapping, Sequence
from pathlib import Path
from typing import Any

import tomlkit
from tomlkit.exceptions import TOMLKitError

from fencepost.harness.tools.applications.deployment.config_file import why_unloadable
from fencepost.harness.tools.applications.deployment.file_values import inside, read_text
from fencepost.harness.tools.applications.deployment.questions import MARK, WATCHED_KEYS
from fencepost.histories.errors import InputError

SIGNATURE = "# Written by `fencepost exec --init`"
_DOTTED_KEYS = ("effects", "effects-per-input")


def own_text(path: Path) -> str:
    """Return the file's text. Raises InputError unless `--init` has written it."""
    with inside(path):
        text = read_text(path)
        if not text.startswith(SIGNATURE):
            raise InputError("--init did not write it; leave out --update, and add the printed lines yourself")
    return text


def update(
    path: Path, lines: Sequence[str], replaced: Collection[str], has_answers: bool, has_tables: bool = False
) -> None:
    """Merge these lines of TOML into the file. Raises InputError.

    replaced: the services whose place a feed takes.
    has_answers: watching has succeeded, so the questions that it answers are removed.
    has_tables: the databases need no script, so that question is removed too.
    """
    try:
        document = tomlkit.parse(own_text(path))
        new = tomllib.loads("\n".join(lines))
        services = document.get("service", {})
        for name in replaced:
            del services[name]
        for table in (document, *services.values()):
            _remove_questions(table, [key for key in WATCHED_KEYS if has_answers or key in new])
        if has_tables:
            for table in document.get("dependency", {}).values():
                _remove_questions(table, ["script"])
        _make_room_for_recordings(document.get("feed"), new.get("feed", {}))
        old_topics = document.get("topic", [])
        if "topic" in new:
            new["topic"] = [*([old_topics] if isinstance(old_topics, str) else old_topics), *new["topic"]]
        # As dotted keys, they leave room for the line that a later result asks the user to paste.
        dotted = [key for key in _DOTTED_KEYS if key not in document or f"\n{key}." in document.as_string()]
        top_lines = [line for line in lines if line.removeprefix("# ").partition(".")[0] in dotted]
        if new.pop("never", None):  # its line keeps the comment that says why
            document.pop("never", None)
            top_lines += [line for line in lines if line.startswith("never =")]
        _merge(document, {key: value for key, value in new.items() if key not in dotted})
        text = _with_top_lines(document.as_string(), top_lines)
        if refusal := why_unloadable(path, text):
            raise ValueError(refusal)
        _replace(path.resolve(), text)
    except (OSError, TOMLKitError, ValueError) as error:
        why = getattr(error, "strerror", None) or error
        raise InputError(f"{path}: it was not changed: {why}; leave out --update, and add the lines yourself") from None


def _remove_questions(table: Any, keys: Sequence[str]) -> None:
    for key in keys:
        if isinstance(table, MutableMapping) and str(table.get(key)).startswith(MARK):
            del table[key]


def _make_room_for_recordings(feeds: Any, new_feeds: Mapping[str, Any]) -> None:
    """Remove the templates of each feed that gets a file, because they would override its records."""
    for name, table in new_feeds.items():
        if "file" in table and isinstance(feeds, Mapping) and name in feeds:
            for key in ("key", "value", "headers", "command"):
                feeds[name].pop(key, None)


def _merge(table: Any, new: Mapping[str, Any]) -> None:
    for key, value in new.items():
        if not (isinstance(value, dict) and key in table):
            table[key] = value
        elif isinstance(table[key], Mapping):
            _merge(table[key], value)
        else:
            raise ValueError(f"its {key} is no table")


def _with_top_lines(text: str, lines: Sequence[str]) -> str:
    """Put lines after the comment with which a file begins."""
    old = text.split("\n")
    end = next(index for index, line in enumerate([*old, ""]) if not line.startswith("#"))
    new = [line for line in lines if line not in old]
    return "\n".join([*old[:end], *([""] if new else []), *new, *old[end:]])


def _replace(path: Path, text: str) -> None:
    with tempfile.TemporaryDirectory(dir=path.parent, prefix=".fencepost-") as folder:
        new = Path(folder, path.name)
        new.write_text(text, encoding="utf-8")
        shutil.copymode(path, new)
        os.replace(new, path)
