"""What may stand behind options: durations, sizes, whole numbers and names. Names complete by tab."""

from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import click
from click.shell_completion import CompletionItem

from fencepost.harness.text.words import read_size
from fencepost.histories.durations import read_duration
from fencepost.histories.errors import InputError
from fencepost.histories.suggestions import did_you_mean

#: Gives the names that complete a value, from what else was typed.
Names = Callable[[click.Context], Iterable[str]]


class _Value(click.ParamType):  # type: ignore[type-arg]  # nor does this
    """A value with an example, for whoever leaves it out."""

    def __init__(self, name: str, example: str) -> None:
        self.name = name
        self.example = example


class _Measured(_Value):
    """A number with a unit."""

    def __init__(self, name: str, example: str, read: Callable[[str], int]) -> None:
        super().__init__(name, example)
        self._read = read

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """In microseconds, or bytes."""
        try:
            return value if isinstance(value, int) else self._read(value)
        except InputError as error:
            self.fail(str(error), param, ctx)


class IntRange(_Value):
    """A whole number, `low` or more."""

    def __init__(self, low: int, example: int, name: str = "n") -> None:
        super().__init__(name, str(example))
        self._low = low

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """The number; `1_000` is none, nor are the digits of other scripts."""
        text = str(value).strip()
        if not (text.isascii() and text.isdigit() and len(text) < 20 and int(text) >= self._low):
            self.fail(f"{text!r} must be a whole number from {self._low}, such as {self.example}", param, ctx)
        return int(text)


class Choice(click.Choice):  # type: ignore[type-arg]  # before click 8.2 it takes no type
    """One of a few words."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """The word."""
        if value not in self.choices:
            hint = did_you_mean(value, self.choices, other_words=_MODE_WORDS)
            self.fail(f"{value!r} is not known; {hint}", param, ctx)
        return str(value)


#: What people call the modes.
_MODE_WORDS = {"zookeeper": ("zk",), "raft": ("kraft",), "kip-500": ("kraft",)}


class Name(_Value):
    """A name, checked by whoever looks it up. many: several may stand there, with commas between."""

    def __init__(self, name: str, names: Names, example: str, many: bool = False) -> None:
        super().__init__(name, example)
        self._names = names
        self._many = many

    def shell_complete(self, ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
        """The names that begin so."""
        before, comma, begun = incomplete.rpartition(",") if self._many else ("", "", incomplete)
        return [CompletionItem(before + comma + name) for name in self._names(ctx)
                if name.lower().startswith(begun.lower())]


class FileOrName(click.Path):
    """A file, or one of some names; whether it is there is said by whoever opens it."""

    def __init__(self, names: Names) -> None:
        super().__init__(path_type=Path)
        self._names = names

    def shell_complete(self, ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
        """The names that begin so; where there are none, the shell's own files."""
        found = [CompletionItem(name) for name in self._names(ctx) if name.startswith(incomplete)]
        return found or super().shell_complete(ctx, param, incomplete)


def example_for(error: click.UsageError, program: click.Group) -> str:
    """The end of a message about an option without its value: ", such as --duration 30s"; else nothing."""
    if isinstance(error, click.BadOptionUsage):
        # The error does not say which command it is; an option of one name takes the same in all of them.
        for parameter in (parameter for command in program.commands.values() for parameter in command.params):
            if error.option_name in parameter.opts and isinstance(parameter.type, _Value):
                return f", such as {error.option_name} {parameter.type.example}"
    return ""


TIME = _Measured("time", "30s", read_duration)
SIZE = _Measured("size", "2GiB", read_size)
