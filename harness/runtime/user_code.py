"""Executes a Python file that the user has named, such as one with rules or with a model."""

import sys
from contextlib import redirect_stdout
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import module_from_spec
from pathlib import Path
from types import ModuleType

from fencepost.histories.errors import InputError

MAX_BYTES = 1024 * 1024


def read_source(path: Path, where: str, content: str) -> bytes:
    """Return the file's bytes. Raises InputError.

    where: the option or the argument that names it. content: what it should have, such as "your rules".
    """
    try:
        with path.open("rb") as stream:
            source = stream.read(MAX_BYTES + 1)
    except OSError as error:
        raise InputError(f"{where}: {path}: {error.strerror}; name a Python file with {content}") from None
    if len(source) > MAX_BYTES:
        raise InputError(f"{where}: {path}: it is larger than 1 MiB; name a Python file with {content}")
    return source


def execute(source: bytes, path: Path, name: str) -> ModuleType:
    """Execute the source as a module of this name. Like a script, it can import the modules beside it."""
    module = module_from_spec(ModuleSpec(name, SourceFileLoader(name, str(path))))
    module.__file__ = str(path)
    sys.modules[name] = module  # `dataclass` looks it up
    if str(path.parent) not in sys.path:
        sys.path.append(str(path.parent))
    with redirect_stdout(sys.stderr):
        exec(compile(source, path, "exec"), vars(module))
    return module
