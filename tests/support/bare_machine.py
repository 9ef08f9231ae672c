"""Runs a command as on a machine that has only Python, make, git and the shell's usual tools.

    python tests/support/bare_machine.py make test

Servers, Java, compilers and browsers are hidden, wherever they are installed, and so are the fetched jars.
"""

import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from fencepost.harness.runtime.installed import FOLDERS_VARIABLE

_TOOLS = """
    [ awk basename bash cat chmod cmp cp cut date dd diff dirname echo env expr false find git grep gzip head id kill ln
    ls make mkdir mkfifo mktemp mv nice nohup od printenv printf ps pwd readlink rm rmdir sed seq setsid sh sleep sort
    stat stty tail tar tee test timeout touch tr true uname uniq wc xargs yes
"""
#: These lead to what is hidden, or demand it.
_UNSET = ("FENCEPOST_REQUIRE", "JAVA_HOME", "KAFKA_HOME", "ZOOKEEPER_HOME")


def bare_environment(folder: Path) -> dict[str, str]:
    """Return the variables of such a machine, whose programs and cache are in this empty folder."""
    programs = folder / "bin"
    programs.mkdir()
    # A virtual environment would keep the path of a link, which is gone afterwards.
    (programs / "python3").write_text(f'#!/bin/sh\nexec {shlex.quote(str(Path(sys.executable).resolve()))} "$@"\n')
    (programs / "python3").chmod(0o755)
    for name in _TOOLS.split():
        if path := shutil.which(name):
            (programs / name).symlink_to(path)
    kept = {name: value for name, value in os.environ.items() if name not in _UNSET}
    return kept | {"PATH": str(programs), FOLDERS_VARIABLE: "", "XDG_CACHE_HOME": str(folder / "cache")}


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="bare-machine-") as scratch:
        sys.exit(subprocess.run(sys.argv[1:], env=bare_environment(Path(scratch))).returncode)
