"""Masks the secrets in the typed command line of `exec`, `cluster` or `client`, which is printed and stored."""

import os
from collections.abc import Sequence
from itertools import pairwise

from fencepost.harness.runtime.command_secrets import without_command_secrets
from fencepost.harness.tools.applications.processes.output_tail import hiding, inherited_secrets, without_passwords

#: These options have no secret, although `--topic tokens:3` looks like one. With stars, the command would not run.
PUBLIC_OPTIONS = ("--topic", "--pipeline", "--token-lifetime")
#: The word after such a flag is not its value.
_PUBLIC_FLAGS = ("--oauth",)


def without_typed_secrets(arguments: Sequence[str], program: Sequence[str]) -> list[str]:
    """Return Fencepost's arguments with stars for their secrets, also for those that the shell took from a variable.

    program: the last of the arguments, which are the user's command.
    """
    public = {
        position
        for position, (before, word) in enumerate(pairwise(["", *arguments[: len(arguments) - len(program)]]))
        if before in PUBLIC_OPTIONS or word.partition("=")[0] in (*PUBLIC_OPTIONS, *_PUBLIC_FLAGS)
    }
    masked = without_command_secrets(["" if position in public else word for position, word in enumerate(arguments)])
    with hiding(inherited_secrets()):
        return [
            arguments[position] if position in public else os.fsdecode(without_passwords(os.fsencode(word)))
            for position, word in enumerate(masked)
        ]
