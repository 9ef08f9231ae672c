"""The user's own state folder, which keeps what a shared store must not have.

Any argument of a command line may be a password. So the line stays here, and the store has only its signature. That is
an HMAC under a key of this user, so nobody else can test guesses against it, or forge it.
"""

import contextlib
import hmac
import json
import os
import re
import secrets
import tempfile
from pathlib import Path
from typing import Any

_KEY_BYTES = 32
_SIGNATURE = re.compile(r"[0-9a-f]{64}")


def signature_of(content: object, creates_key: bool = False) -> str | None:
    """Return this user's signature of JSON data, or None if there is no key."""
    with contextlib.suppress(OSError, RuntimeError):
        path = _folder() / "replay-key"
        if creates_key:
            _create(path, secrets.token_bytes(_KEY_BYTES))
        if len(key := path.read_bytes()) == _KEY_BYTES:
            return hmac.new(key, json.dumps(content).encode(), "sha256").hexdigest()
    return None


def keep_command(command: object) -> str | None:
    """Keep a command as JSON data, and return its signature; None if the folder cannot be written."""
    if (signature := signature_of(command, creates_key=True)) is not None:
        with contextlib.suppress(OSError):
            _create(_folder() / "commands" / signature, json.dumps(command).encode())
            return signature
    return None


def kept_command(signature: object) -> Any:
    """Return the command with this signature, which may come from anybody's store; None if this user has none."""
    if isinstance(signature, str) and _SIGNATURE.fullmatch(signature):
        with contextlib.suppress(OSError, RuntimeError, ValueError):
            command = json.loads((_folder() / "commands" / signature).read_bytes())
            return command if signature_of(command) == signature else None
    return None


def _folder() -> Path:
    """Raises RuntimeError if the user has no home directory."""
    state = os.environ.get("XDG_STATE_HOME", "")
    return Path(state if os.path.isabs(state) else Path.home() / ".local/state", "fencepost")


def _create(path: Path, content: bytes) -> None:
    """Write a file that only this user can read, unless it exists. Raises OSError."""
    if path.exists():
        return
    path.parent.mkdir(0o700, parents=True, exist_ok=True)
    # Several processes may get here at once. The first link wins.
    with tempfile.NamedTemporaryFile(dir=path.parent, buffering=0) as file, contextlib.suppress(FileExistsError):
        file.write(content)
        os.link(file.name, path)
