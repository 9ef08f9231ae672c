"""A program that runs an empty MySQL or MariaDB on loopback until SIGTERM, and then deletes it.

Its arguments are the server's program, a private folder, the port, the user and the database. That user needs no
password, and so has rights only in that database. The administrator can use only the socket in the private folder.
"""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from fencepost.harness.tools.applications.dependencies.prepared import fill

_ACCOUNTS = """DELETE FROM mysql.user WHERE host <> 'localhost' OR user = '';
FLUSH PRIVILEGES;
CREATE DATABASE IF NOT EXISTS `{database}`;
CREATE USER '{user}'@'%';
GRANT ALL ON `{database}`.* TO '{user}'@'%';
"""


def _installer(server: str) -> list[str]:
    """Return the command that creates the system tables."""
    if b"MariaDB" not in subprocess.check_output([server, "--no-defaults", "--version"]):
        return [server, "--no-defaults", "--initialize-insecure"]
    script = shutil.which("mariadb-install-db") or "mysql_install_db"
    return [script, "--no-defaults", "--auth-root-authentication-method=normal", "--skip-test-db"]


def serve(server: str, folder: str, port: str, user: str, database: str) -> int:
    """Create an empty MySQL database, and run its server. Return the server's exit code."""
    with tempfile.TemporaryDirectory(dir=folder) as private_folder:
        settings = [
            f"--datadir={private_folder}/data",
            f"--tmpdir={private_folder}",
            "--skip-name-resolve",
            "--loose-innodb-log-file-size=16M",
            "--innodb-flush-log-at-trx-commit=0",
            # Drivers prefer TLS, behind which the proxy cannot reject a call. MySQL 8.4 knows only the first of these.
            "--loose-auto-generate-certs=OFF",
            "--loose-skip-ssl",
        ]
        if os.getuid() == 0:
            settings.append("--user=root")
        fill(
            Path(private_folder, "data"), lambda: subprocess.run([*_installer(server), *settings], check=True), [server]
        )
        Path(private_folder, "accounts.sql").write_text(_ACCOUNTS.format(user=user, database=database))
        settings += ["--bind-address=127.0.0.1", f"--port={port}", f"--socket={folder}/socket", "--loose-mysqlx=OFF"]
        settings += [
            f"--init-file={private_folder}/accounts.sql",
            f"--pid-file={private_folder}/pid",
            "--character-set-server=utf8mb4",
        ]
        # A dump has each blob in hex. With a binary log, only an administrator could create a trigger.
        settings += ["--max-allowed-packet=1G", "--skip-log-bin"]
        with subprocess.Popen([server, "--no-defaults", "--secure-file-priv=" + private_folder, *settings]) as process:
            try:
                return process.wait()
            finally:
                process.kill()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    sys.exit(serve(*sys.argv[1:]))
