"""Print lines without style or wrapping. Unlike `Printer`, this module is quick to import."""

import click

from fencepost.histories.text.escaping import printable


def say(*lines: str, err: bool = False) -> None:
    """Print each line whole, with unsafe characters escaped; to standard error if `err`."""
    click.echo("\n".join(map(printable, lines)), err=err)


def remark(*lines: str) -> None:
    """Print remarks about the input on stderr."""
    for line in lines:
        say(f"fencepost: {line}", err=True)
