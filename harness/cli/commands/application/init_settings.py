"""Turns the command line of `exec --init` into settings of a new file, with stars for what may be a secret."""

import os
import shlex
from collections.abc import Sequence

from fencepost.harness.cli.commands.application.options import ExecOptions
from fencepost.harness.cli.options import typed_parameters
from fencepost.harness.cli.typed_secrets import PUBLIC_OPTIONS
from fencepost.harness.cli.values import TIME
from fencepost.harness.runtime.command_secrets import without_command_secrets
from fencepost.harness.tools.applications.deployment.config_file import KEYS
from fencepost.harness.tools.applications.deployment.security import Users
from fencepost.harness.tools.applications.processes import output_tail
from fencepost.histories.text.durations import duration

#: The options that are only about this command's output.
_NOT_COPIED = ("json", "verbose")


def typed_settings(options: ExecOptions) -> dict[str, object]:
    """Return the options that the user has typed, by their keys in the file. `--user` loses its password."""
    settings: dict[str, object] = {}
    for option in typed_parameters(vars(options).keys() - {"words"}):
        key = option.opts[0].removeprefix("--")
        if key not in KEYS or key in _NOT_COPIED:
            continue
        match value := getattr(options, str(option.name)):
            case Users():
                settings[key] = value.names
            case tuple() if option.opts[0] in PUBLIC_OPTIONS:
                settings[key] = list(map(str, value))
            case tuple():
                settings[key] = [masked(str(text)) for text in value]
            case str():
                settings[key] = masked(value)
            case _:
                settings[key] = duration(value).replace(" ", "") if option.type is TIME else value
    return settings


def command_line(arguments: Sequence[str]) -> str:
    """Return a program and its arguments as a line for the shell."""
    return shlex.join(map(masked, without_command_secrets(arguments)))


def masked(text: str) -> str:
    """Return a text with stars for what may be a secret."""
    [text] = without_command_secrets([text])
    return output_tail.without_secrets(os.fsdecode(output_tail.without_passwords(os.fsencode(text))))
