"""Options and error handling that `fencepost check` and `fencepost convert` share."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, TypeVar

import click

from fencepost.histories.errors import InputError

Command = TypeVar("Command", bound=Callable[..., Any])


def name_options(command: Command) -> Command:
    """Add `--field` and `--function`."""
    field = click.option(
        "--field",
        metavar="THEIRS=OURS",
        multiple=True,
        help="Rename a field of the input (Payload=value), or ignore it (Shard=ignore).",
    )
    function = click.option(
        "--function",
        metavar="THEIRS=OURS",
        multiple=True,
        help="Rename a function of the input (save=write), or ignore it (stats=ignore).",
    )
    return field(function(command))


@contextmanager
def memory_error_as_input_error(history: Path) -> Iterator[None]:
    """Turn a MemoryError into an InputError that says the history is too large."""
    try:
        yield
    except MemoryError as error:
        error.__traceback__ = None  # the traceback's frames keep the history in memory
        raise InputError(f"{history}: too large for the memory that the system allows this process") from None
