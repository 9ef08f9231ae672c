"""Types of option values: durations, sizes, whole numbers, and names with tab completion."""

from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import click
from click.shell_completion import CompletionItem

from fencepost.harness.runtime.text.words import read_size
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import read_duration
from fencepost.histories.text.suggestions import did_you_mean

#: Returns the completion candidates, given the options typed so far.
Names = Callable[[click.Context], Iterable[str]]


class _Value(click.ParamType):  # type: ignore[type-arg]  # not generic in older versions of click
    """A value with an example, which is shown when the value is missing."""

    def __init__(self, name: str, example: str) -> None:
        self.name = name
        self.example = example


class Text(click.types.StringParamType):
    """An option value that may be any text.

    form: how the help shows it, such as NAME=VALUE.
    """

    def __init__(self, form: str) -> None:
        self.name = form

    def get_metavar(self, *_: Any, **__: Any) -> str:
        return self.name


class _Measured(_Value):
    """A number with a unit."""

    def __init__(self, name: str, example: str, read: Callable[[str], int]) -> None:
        super().__init__(name, example)
        self._read = read

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Return microseconds or bytes."""
        try:
            return value if isinstance(value, int) else self._read(value)
        except InputError as error:
            self.fail(str(error), param, ctx)


class IntRange(_Value):
    """A whole number of at least `low`."""

    def __init__(self, low: int, example: int, name: str = "n") -> None:
        super().__init__(name, str(example))
        self._low = low

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Accept ASCII digits only: no `1_000`, and no digits of other scripts."""
        text = str(value).strip()
        if not (text.isascii() and text.isdigit() and len(text) < 20 and int(text) >= self._low):
            self.fail(f"{text!r} must be a whole number from {self._low}, such as {self.example}", param, ctx)
        return int(text)


class Choice(click.Choice):  # type: ignore[type-arg]  # not generic before click 8.2
    """One of a few words. The error for another word suggests the nearest."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        if value == "zookeeper" and value not in self.choices and "zk" in self.choices:
            return "zk"
        if value not in self.choices:
            hint = did_you_mean(value, self.choices, other_words=_MODE_WORDS)
            self.fail(f"{value!r} is not known; {hint}", param, ctx)
        return str(value)


class OpenChoice(Choice):
    """One of a few words, or another text that the command checks."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        return str(value)


#: Other common names of the modes.
_MODE_WORDS = {"zookeeper": ("zk",), "raft": ("kraft",), "kip-500": ("kraft",)}


class Name(_Value):
    """A name with tab completion; the code that uses it validates it.

    many: a comma-separated list is allowed.
    """

    def __init__(self, name: str, names: Names, example: str, many: bool = False) -> None:
        super().__init__(name, example)
        self._names = names
        self._many = many

    def shell_complete(self, ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
        before, comma, begun = incomplete.rpartition(",") if self._many else ("", "", incomplete)
        return [
            CompletionItem(before + comma + name) for name in self._names(ctx) if name.lower().startswith(begun.lower())
        ]


class FileOrName(click.Path):
    """A file or one of several names. The code that opens the file checks that it exists."""

    def __init__(self, names: Names) -> None:
        super().__init__(path_type=Path)
        self._names = names

    def shell_complete(self, ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
        """Complete the names, or file names if no name matches."""
        found = [CompletionItem(name) for name in self._names(ctx) if name.startswith(incomplete)]
        return found or super().shell_complete(ctx, param, incomplete)


def example_for(error: click.UsageError, program: click.Group) -> str:
    """Return a suffix such as ", such as --duration 30s" if an option lacks its value, otherwise an empty text."""
    if isinstance(error, click.BadOptionUsage):
        # The error does not name the command, but an option has the same type in all commands.
        for parameter in (parameter for command in program.commands.values() for parameter in command.params):
            if error.option_name in parameter.opts and isinstance(parameter.type, _Value):
                return f", such as {error.option_name} {parameter.type.example}"
    return ""


#: The kind of an option without a value.
FLAG = object()
#: A path that need not exist. The code that opens the file reports that.
PATH = click.Path(path_type=Path)
TIME = _Measured("time", "30s", read_duration)
SIZE = _Measured("size", "2GiB", read_size)
