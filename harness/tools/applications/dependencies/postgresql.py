"""A program that runs an empty PostgreSQL on loopback until SIGTERM, and then deletes it.

Its arguments are the folder of PostgreSQL's programs, a private folder, the port, the user and the database. That user
begins as a superuser, who could run commands as whoever runs Fencepost, and so can use only the socket in the private
folder. The port is for the members of the role `fencepost_clients`, which need no password.
"""

import os
import pwd
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from fencepost.harness.tools.applications.dependencies.prepared import fill

#: The variables that name the files of the run's clock.
_OF_CLOCK = ("LD_PRELOAD", "FENCEPOST_WALL_CLOCK")


def _as_nobody() -> dict[str, Any]:
    """Return the options of `Popen` that run PostgreSQL as the user `nobody`.

    That user can reach the files of the `--skip-waits` clock only as inherited descriptors.
    """
    nobody = pwd.getpwnam("nobody")
    names = _OF_CLOCK if os.environ.keys() >= {*_OF_CLOCK} else ()
    files = {name: os.open(os.environ[name].rpartition(":")[2], os.O_RDONLY) for name in names}
    return {
        "user": nobody.pw_uid,
        "group": nobody.pw_gid,
        "extra_groups": [],
        "pass_fds": list(files.values()),
        "env": os.environ | {name: f"/proc/self/fd/{file}" for name, file in files.items()},
    }


def _hand_over(folder: str, options: dict[str, Any]) -> None:
    """If root owns a folder, make the server's user the owner of it and of all its content.

    The folder itself comes last, so that this user cannot change the content while root is still going through it.
    """
    if "user" not in options or os.stat(folder).st_uid != 0:
        return
    for parent, _, names in os.walk(folder, topdown=False):
        for name in (*names, ""):
            os.lchown(os.path.join(parent, name), options["user"], options["group"])


def _create(programs: str, data: str, user: str, database: str, options: dict[str, Any]) -> None:
    _hand_over(os.path.dirname(data), options)
    settings = ["--no-sync", "--no-locale", "--encoding=UTF8", "--username=fencepost_superuser", "--wal-segsize=1"]
    subprocess.run([Path(programs, "initdb"), *settings, "-D", data], check=True, **options)
    statements = [
        "CREATE ROLE fencepost_clients",
        f'CREATE USER "{user}" SUPERUSER CREATEDB',
        f'ALTER DATABASE postgres OWNER TO "{user}"',
    ]
    statements += [] if database == "postgres" else [f'CREATE DATABASE "{database}" OWNER "{user}"']
    script = "".join(f"{statement}\n" for statement in statements).encode()
    postgres = Path(programs, "postgres")
    subprocess.run([postgres, "--single", "-F", "-D", data, "postgres"], input=script, check=True, **options)
    Path(data, "pg_hba.conf").write_text("local all all trust\nhost all +fencepost_clients 127.0.0.1/32 trust\n")


def serve(programs: str, folder: str, port: str, user: str, database: str) -> int:
    """Create an empty PostgreSQL database, and run its server. Return the server's exit code."""
    postgres = Path(programs, "postgres")
    with tempfile.TemporaryDirectory(dir=folder) as data:
        # PostgreSQL refuses to run as root.
        options: dict[str, Any] = {"cwd": data, **(_as_nobody() if os.getuid() == 0 else {})}
        fill(Path(data), lambda: _create(programs, data, user, database, options), [programs, user, database])
        _hand_over(folder, options)
        with subprocess.Popen(
            [postgres, "-F", "-D", data, "-h", "127.0.0.1", "-p", port, "-k", folder], **options
        ) as server:
            try:
                return server.wait()
            finally:
                server.send_signal(signal.SIGQUIT)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    sys.exit(serve(*sys.argv[1:]))
