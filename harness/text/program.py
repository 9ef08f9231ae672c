"""How this program is called from where it was called: command lines that are shown can be copied and run."""

import os
import shlex
import shutil
import sys
from pathlib import Path

NAME = "fencepost"


def runnable(command: str) -> str:
    """A command line that begins with `fencepost`, as it can be run here: by the program's path where the PATH does not
    lead to it, as after `make campaign`."""
    called = sys.argv[0]
    if os.path.basename(called) != NAME or _is_on_the_path(called):
        return command
    near = os.path.relpath(called)
    return shlex.quote(called if near.startswith(os.pardir) else near) + command.removeprefix(NAME)


def _is_on_the_path(called: str) -> bool:
    found = shutil.which(NAME)
    return os.sep not in called or (found is not None and Path(found).resolve() == Path(called).resolve())
