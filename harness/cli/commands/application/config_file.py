"""Takes the options of `fencepost exec` that were not typed from `fencepost.toml`."""

from pathlib import Path
from typing import Any

import click

from fencepost.harness.cli.options import typed_parameters
from fencepost.harness.tools.applications.deployment.config_file import DEFAULT_FILE, ConfigFile, read_config
from fencepost.harness.tools.applications.deployment.file_values import inside
from fencepost.histories.errors import InputError


def file_of(path: Path | None, has_command: bool, is_watched: bool = False) -> ConfigFile | None:
    """Read the file of `--config`; without that option and a command, the default one. Raises InputError."""
    if path is None and has_command:
        return None
    if path is None and not DEFAULT_FILE.exists():
        raise InputError(
            f"there is no command and no {DEFAULT_FILE}; give a command after --, or write the file with "
            "`fencepost exec --init`"
        )
    path = path or Path()
    file = read_config(path / DEFAULT_FILE if path.is_dir() else path, is_watched)
    if not (has_command or file.services or "command" in file.settings):
        raise InputError(f'{file.path}: it has no service; add [service.NAME] with command = "python app.py"')
    return file


def options_in(file: ConfigFile) -> dict[str, Any]:
    """Return the values of the file's options that were not typed, as if they had been. Raises InputError."""
    context, found = click.get_current_context(), {}
    typed = typed_parameters(context.params)
    for option in context.command.params:
        key = option.opts[0].removeprefix("--")
        if key not in file.settings:
            continue
        value = file.settings[key]
        if isinstance(value, dict):
            # A typed property overrides only the one with its name.
            more = dict(text.partition("=")[::2] for text in context.params[str(option.name)])
            kept = [f"{name}={setting}" for name, setting in value.items() if name not in more]
            value = [*kept, *context.params[str(option.name)]]
        elif option in typed:
            continue
        with inside(f"{file.path}: {key}"):
            try:
                found[str(option.name)] = option.process_value(context, value)
            except click.BadParameter as error:
                raise InputError(error.message) from None
    return found
