"""Repeat the user's options in the commands that the output suggests."""

import shlex
import sys
from collections.abc import Collection

import click
from click.core import ParameterSource

from fencepost.histories.durations import duration


def typed_options(names: Collection[str]) -> str:
    """Return those of the named options that the current command was given, each with a leading space."""
    context = click.get_current_context(silent=True)
    if context is None:
        return ""
    words: list[str] = []
    for option in context.command.params:
        if option.name in names and context.get_parameter_source(option.name) is ParameterSource.COMMANDLINE:
            value = context.params[option.name]
            if value is True:
                words.append(option.opts[0])
                continue
            for one in value if isinstance(value, tuple) else [value]:
                words += [option.opts[0], duration(one).replace(" ", "") if option.name == "duration" else str(one)]
    return "".join(f" {shlex.quote(word)}" for word in words)


def typed_command() -> str:
    """Return the current command as the user gave it."""
    return shlex.join(["fencepost", *sys.argv[1:]])
