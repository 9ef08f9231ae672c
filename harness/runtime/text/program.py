"""Make the printed commands runnable even when `fencepost` is not on the PATH."""

import os
import shlex
import shutil
import sys
from pathlib import Path

NAME = "fencepost"


def runnable(command: str) -> str:
    """Replace the leading `fencepost` by the program's path if it is not on the PATH, as after `make campaign`."""
    called = sys.argv[0]
    if not command.startswith(NAME) or os.path.basename(called) != NAME or _is_on_the_path(called):
        return command
    near = os.path.relpath(called)
    return shlex.quote(called if near.startswith(os.pardir) else near) + command.removeprefix(NAME)


def _is_on_the_path(called: str) -> bool:
    found = shutil.which(NAME)
    return os.sep not in called or (found is not None and Path(found).resolve() == Path(called).resolve())
