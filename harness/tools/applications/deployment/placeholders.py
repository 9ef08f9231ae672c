"""Finds the placeholders in `fencepost.toml` that a run does not replace, so that its result can name them.

They are of three kinds: values of the run such as `{bootstrap}`, variables such as `${DB_PASSWORD}`, and those of a
feed's templates such as `${id}`. A key that is not listed here replaces none.
"""

import difflib
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from fencepost.harness.tools.applications.processes.command import ENTRY, PLACEHOLDERS, VARIABLE

_PLACEHOLDER = re.compile(r"(?<![$\\{%])\$?\{ ?([A-Za-z_][\w.-]{0,60}+)(?::?-[^{}]{0,200}| ?% ?\d+)? ?\}")
_OF_TEMPLATES = ("id", "uuid", "time_ms")
_TEMPLATES = re.compile(r"feed\..+\.(?:key|value|body|id|url|headers(?:\..+)?)")
_WITH_VARIABLES = re.compile(
    r"schema-registry|dependency\.\w+(?:\.(?:address|user|database))?|feed\..+\.(?:url|headers(?:\..+)?)"
)
_OF_SERVICES = "command|ready|after-ready|kill|pause|resume"
_COMMANDS = re.compile(rf"setup|verify|(?:in|out)put-ids|(?:.+\.)?(?:{_OF_SERVICES}|dump)")
_ENVIRONMENT = re.compile(r"(?:service\..+|setup-variables)\.environment(?:\..+)?")
#: Stands for the placeholders of all dependencies.
_DEPENDENCIES = "dependencies"
_OF_RUN = ("run_dir", "schema_registry", "token_url", _DEPENDENCIES)
#: The values of the run that each key takes, if the run has them.
_TAKEN = {
    rf"service\..+\.(?:{_OF_SERVICES})|{_ENVIRONMENT.pattern}": (*PLACEHOLDERS, _DEPENDENCIES),
    "command": (*ENTRY, "bootstrap", "instance", "port", *_OF_RUN),
    r"service\..+\.(?:hosts|templates)(?:\..+)?": (*PLACEHOLDERS, _DEPENDENCIES),
    r"(?:service\..+|setup-variables)\.replace\..+": (*PLACEHOLDERS, _DEPENDENCIES),
    "setup": (*ENTRY, "bootstrap", "instance", *_OF_RUN),
    "verify|(?:in|out)put-ids": ("bootstrap", *_OF_RUN),
    r"feed\..+\.command": _OF_RUN,
    r"feed\..+\.url|dependency\.\w+\.address": ("port",),
    r"dependency\.\w+\.(?:command|ready|dump)": ("port", "run_dir", _DEPENDENCIES),
}


@dataclass(frozen=True, slots=True)
class Placeholder:
    """A placeholder in a value of `fencepost.toml`, such as `{bootstrap}`.

    path: the keys that lead to the value.
    needs: the variable that a run must have to replace it; None if no run does.
    """

    path: tuple[str, ...]
    text: str
    needs: str | None = None

    @property
    def note(self) -> str:
        """The note that tells the user why this placeholder was not replaced."""
        why = "this key does not take it" if self.needs is None else f"the run has no {self.needs}"
        return f"{'.'.join(self.path):.100}: {self.text} was not replaced, because {why}"


def doubtful_placeholders(tables: Mapping[str, Any]) -> tuple[Placeholder, ...]:
    """Return the placeholders in `fencepost.toml` that a run may fail to replace."""
    dependencies = [name + part for name in tables.get("dependency", ()) for part in ("", "_host", "_port")]
    doubtful = []
    for path, text, is_word in _texts(tables, ()):
        for match in _PLACEHOLDER.finditer(text):
            doubtful.append(
                _with_dollar(path, match, is_word) if match[0][0] == "$" else _of_run(path, match, dependencies)
            )
    return tuple(dict.fromkeys(filter(None, doubtful)))


def _texts(value: object, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], str, bool]]:
    """Yield each text with its path, and whether it is an item of a list that no shell reads."""
    if isinstance(value, Mapping):
        for key, inner in value.items():
            yield from _texts(inner, (*path, key))
    elif isinstance(value, list):
        has_shell = any(re.fullmatch(r"-[a-z]*c", str(entry)) for entry in value)
        yield from ((path, str(entry), not has_shell) for entry in value)
    else:
        yield path, str(value), False


def _key(path: tuple[str, ...]) -> str:
    *tables, last = path
    return ".".join([*tables, last if tables == ["dependency"] else last.replace("_", "-")])


def _with_dollar(path: tuple[str, ...], match: re.Match[str], is_word: bool) -> Placeholder | None:
    key, name, is_variable = _key(path), match[1], VARIABLE.fullmatch(match[0])
    text = f"${{{name}}}" if match[0] == f"${{{name}}}" else f"${{{name}...}}"  # a default may be a secret
    if _ENVIRONMENT.fullmatch(key):
        return Placeholder(path, text, name if is_variable else None)
    if _COMMANDS.fullmatch(key):
        is_in_sample = key.startswith("feed.") and name in _OF_TEMPLATES
        is_for_shell = not is_word and (name not in PLACEHOLDERS or f"{name}=" in match.string)
        return None if is_in_sample or is_for_shell else Placeholder(path, text)
    # A template refuses what it does not know.
    is_replaced = _TEMPLATES.fullmatch(key) or (is_variable and _WITH_VARIABLES.fullmatch(key))
    return None if is_replaced else Placeholder(path, text)


def _of_run(path: tuple[str, ...], match: re.Match[str], dependencies: Collection[str]) -> Placeholder | None:
    key, name, known = _key(path), match[1], [*PLACEHOLDERS, *dependencies]
    taken = next((names for keys, names in _TAKEN.items() if re.fullmatch(keys, key)), ())
    is_in_path = name == "port" and key.endswith(".url") and match.string.count("/", 0, match.start()) > 2
    if match[0] == f"{{{name}}}" and (_DEPENDENCIES if name in dependencies else name) in taken and not is_in_path:
        may_lack = name in ("run_dir", "schema_registry", "token_url") or (
            name == "port" and path[0] in ("command", "service")
        )
        return Placeholder(path, match[0], PLACEHOLDERS[name]) if may_lack else None
    # Other braces, such as those of awk or of a format string, are text.
    known += _OF_TEMPLATES if _TEMPLATES.fullmatch(key) else ()
    plain = re.sub(r"[.-]", "_", name.lower())
    is_meant = any(plain.startswith(f"{known_name}_") for known_name in known) or difflib.get_close_matches(
        plain, known, 1, 0.8
    )
    return Placeholder(path, f"{{{name}}}") if is_meant else None
