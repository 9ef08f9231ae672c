"""Runs a command as an ordinary user would, even if root starts it.

    python tests/support/ordinary_user.py python -m pytest tests/harness/engines/kafka/jvm

It may open 1,024 files, and TMPDIR has a space, a comma and an umlaut. Root keeps its id, so that it can still read its
Python and its cache, but loses all its privileges: the permissions of a file bind it as they bind any owner.
"""

import os
import resource
import subprocess
import sys
import tempfile

_OPEN_FILES = 1_024
_WITHOUT_PRIVILEGES = ("setpriv", "--bounding-set=-all", "--inh-caps=-all")

if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (_OPEN_FILES, _OPEN_FILES))
    prefix = _WITHOUT_PRIVILEGES if os.geteuid() == 0 else ()
    with tempfile.TemporaryDirectory(prefix="Jürgen, an ordinary user ") as folder:
        sys.exit(subprocess.run([*prefix, *sys.argv[1:]], env=os.environ | {"TMPDIR": folder}).returncode)
