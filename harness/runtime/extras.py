"""Says how to add an optional dependency to the user's own installation."""

import shlex
import sys
from importlib import metadata
from pathlib import Path


def install_hint(extra: str) -> str:
    """Return the command that installs the packages of an extra, such as "real".

    It names those packages and not `fencepost[real]`, because that name on a package index is not ours.
    """
    try:
        installed = metadata.distribution("fencepost")
    except metadata.PackageNotFoundError:
        return f"install Fencepost with the extra `{extra}`"
    requirements = (line.partition(";") for line in installed.requires or ())
    packages = [package.strip() for package, _, marker in requirements if f'extra == "{extra}"' in marker]
    if Path(sys.prefix, "pipx_metadata.json").exists():
        return shlex.join(["pipx", "inject", Path(sys.prefix).name, *packages])
    if (installed.read_text("INSTALLER") or "").strip() == "uv":
        return shlex.join(["uv", "pip", "install", "--python", sys.executable, *packages])
    return shlex.join([sys.executable, "-m", "pip", "install", *packages])
