"""What `fencepost check` and `fencepost convert` share in reading a history."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, TypeVar

import click

from fencepost.histories.errors import InputError

Command = TypeVar("Command", bound=Callable[..., Any])


def name_options(command: Command) -> Command:
    """Add `--field` and `--function`."""
    field = click.option("--field", metavar="THEIRS=OURS", multiple=True,
                         help="Read a field as another, such as Payload=value, or leave it out with Shard=ignore.")
    function = click.option("--function", metavar="THEIRS=OURS", multiple=True,
                            help="Read a function as another, such as save=write, or leave it out with stats=ignore.")
    return field(function(command))


@contextmanager
def refusing_without_memory(history: Path) -> Iterator[None]:
    """Turn a MemoryError into a refusal of the history."""
    try:
        yield
    except MemoryError as error:
        error.__traceback__ = None  # its frames hold what was read
        raise InputError(f"{history}: too large for the memory that the system allows this process") from None
