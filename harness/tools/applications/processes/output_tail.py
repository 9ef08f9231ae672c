"""Passes on what an application prints, and keeps its last lines for the verdict.

The output may hold secrets, which are replaced by stars in two ways. `without_passwords` replaces the known ones, which
`hiding` has registered, in all output. `without_secrets` replaces what only looks like one, such as `token=abc`, in the
lines that are kept.
"""

import contextlib
import html
import json
import os
import re
import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager
from urllib.parse import quote, quote_plus

from fencepost.harness.runtime.command_secrets import SHORTEST_HIDDEN, secrets_in_command
from fencepost.histories.text.secret_names import Doubt, is_secret_name, may_name_secret

LINES, LINE_LENGTH = 10, 300
STDOUT, STDERR = 1, 2
_READ_BYTES = 1 << 16
#: A process that has escaped may keep a pipe open, so its end is awaited only for this long.
_DRAIN_S, _DRAIN_LINES_S = 1, 10
MAX_LINE_BYTES = 1 << 20
_MOST_DIVERTED_BYTES = 8 << 20
#: A name with what parts it from its value: `password=`, `"api_key": `, `--token `.
_NAME = re.compile(r"""(?<![\w.-])(?:([\w.-]++)["']?\s*+[=:]\s*+|(--[\w.-]++)(?:\s++|["'], )(?!-))""")
_VALUE = re.compile(r"""((?:Bearer|Basic|Token) +)?("[^"]*"?|'[^']*'?|\S+)""", re.IGNORECASE)
#: What comes before a secret without a name, and the secret: `Bearer x`, `scheme://user:x@`, a control port's URL.
_SECRET = re.compile(
    r"""(\bBearer\s+)(?:"[^"]*"?|'[^']*'?|\S+)|(://[^\s:/@]*:)\S+(?=@)|(://127\.0\.0\.1:\d+/)[0-9a-f]{32}\b""",
    re.IGNORECASE,
)

#: The secrets of the clusters that are running in this process, in all their `printed_forms`.
PASSWORDS: list[str] = []
#: Only its name can show that a shorter value is a secret.
_SHORTEST_TOKEN = 8
#: A JSON Web Token, whoever has made it. Its first two parts are JSON objects in base64.
_TOKEN = re.compile(rb"eyJ[\w=-]{8,1000}+\.ey[\w=-]++(?:\.[\w-]*)?")
_COLOUR = re.compile(r"\x1b\[[0-9;]*m")

#: Makes a context in which the terminal may be written to.
Guard = Callable[[], AbstractContextManager[None]]


def last_lines(text: str, length: int = LINE_LENGTH) -> list[str]:
    """Return the last lines that are not blank, of bounded length, and without colours or what looks like a secret."""
    text = without_passwords(text.encode(errors="replace")).decode(errors="replace")
    lines = [line.rstrip() for line in _COLOUR.sub("", text).splitlines() if line.strip()][-LINES:]
    return [without_secrets(line[: 10 * length])[:length] for line in lines]


def without_secrets(text: str) -> str:
    """Return the text with stars for what looks like a password or a token."""
    parts, position = [], 0
    for name in _NAME.finditer(text):
        if name.start() < position or text.endswith(("//", "@"), 0, name.start()):
            continue  # It is a part of a secret, a host or a user.
        word = name[1] or name[2]
        if any(map(is_secret_name, (word, word.removesuffix("s")))) and (value := _VALUE.match(text, name.end())):
            parts += [text[position : value.start(2)], "***"]
            position = value.end()
    return _SECRET.sub(r"\1\2\3***", "".join(parts) + text[position:])


def printed_forms(password: str) -> list[str]:
    """Return how a password looks in a log: as it is, and escaped for Python, JSON, a shell, a URL or HTML."""
    if len(password) < SHORTEST_HIDDEN:
        return []
    in_json = [json.dumps(password, ensure_ascii=is_ascii)[1:-1] for is_ascii in (True, False)]
    in_go = re.sub("[<>&]", lambda match: f"\\u{ord(match[0]):04x}", in_json[1])
    # Python escapes a single quote only in a text that has a double one too.
    in_python = [repr(password)[1:-1], repr(f'"{password}')[2:-1], repr(password.encode())[2:-1]]
    in_shell = [password.replace("'", escaped) for escaped in ("'\"'\"'", r"'\''")]
    in_web = [quote(password), quote(password, safe=""), quote_plus(password), html.escape(password)]
    # Output is taken line by line.
    lines = [line for line in map(str.strip, password.splitlines()) if len(line) >= SHORTEST_HIDDEN]
    return list(dict.fromkeys([password, *in_json, in_go, *in_python, *in_shell, *in_web, *lines]))


def secrets_of(name: str, value: str) -> list[str]:
    """Return the secrets in a variable that the user sets for a service. In doubt, that is its whole value."""
    is_name = value.replace("_", "").isalpha()  # such as that of a table, which errors must show
    is_token = len(value) >= _SHORTEST_TOKEN and not (is_name or os.path.exists(value))
    if not (is_token or may_name_secret(name, Doubt.VARIABLE)):
        return []
    return [value, *secrets_in_command([value], os.environ)]


def inherited_secrets() -> list[str]:
    """Return the secrets in Fencepost's own environment, which every command inherits."""
    named = [value for name, value in os.environ.items() if is_secret_name(name) and not os.path.exists(value)]
    named += secrets_in_command([value for value in os.environ.values() if "://" in value], {})
    return [value for value in named if len(value) >= _SHORTEST_TOKEN and value.isprintable()]


@contextlib.contextmanager
def hiding(secrets: Iterable[str]) -> Iterator[None]:
    """Hide these texts in what the user's commands print."""
    forms = [form for secret in secrets for form in printed_forms(secret)]
    PASSWORDS.extend(forms)
    try:
        yield
    finally:
        for form in forms:
            PASSWORDS.remove(form)


def show(data: bytes, destination: int, guard: Guard) -> None:
    """Write to a file descriptor. The application must not fail because nobody reads our output."""
    with guard(), contextlib.suppress(OSError):
        while data:
            data = data[os.write(destination, data) :]


class LinePipe:
    """A pipe, `inlet`, for one process. A thread passes its whole lines on; one that a kill has cut off is dropped.

    A line that is longer than `MAX_LINE_BYTES` is passed on in parts.
    """

    def __init__(self, take: Callable[[list[bytes]], None]) -> None:
        source, self.inlet = os.pipe()
        self._thread = threading.Thread(target=self._read, args=(source, take), daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Read what is left in the pipe. Call it when the process has ended."""
        os.close(self.inlet)
        self._thread.join(_DRAIN_LINES_S)

    def _read(self, source: int, take: Callable[[list[bytes]], None]) -> None:
        unfinished = b""
        while data := os.read(source, _READ_BYTES):
            *lines, unfinished = (unfinished + data).split(b"\n")
            if len(unfinished) > MAX_LINE_BYTES:
                lines, unfinished = [*lines, unfinished], b""
            if lines:
                take(lines)
        os.close(source)


def without_passwords(data: bytes) -> bytes:
    """Return output with stars for the secrets that are being hidden, and for OAuth tokens."""
    data = _TOKEN.sub(b"***", data)
    for password in sorted(PASSWORDS, key=len, reverse=True):
        data = data.replace(password.encode(), b"***")
    return data


class OutputTail:
    """Forwards the standard output and error of processes through two pipes, and keeps their last lines.

    destination: the file descriptor that gets `stdout`; None passes neither on.
    on_lines: gets all whole lines.
    """

    def __init__(self, destination: int | None, guard: Guard, on_lines: Callable[[str], None] = lambda _: None) -> None:
        self._on_lines = on_lines
        self.lines: deque[str] = deque(maxlen=LINES)
        self._guard = guard
        self._diverted: bytearray | None = None
        self._threads: list[threading.Thread] = []
        self.stdout, self.stderr = self._pipe_to(destination), self._pipe_to(destination and STDERR)

    def close(self) -> None:
        """Read what is left in both pipes. Call it when the processes have ended."""
        os.close(self.stdout)
        os.close(self.stderr)
        for thread in self._threads:
            thread.join(_DRAIN_S)

    @contextlib.contextmanager
    def diverted(self) -> Iterator[bytearray]:
        """Yield a buffer that captures the processes' output, such as a stack dump. That is neither kept nor shown."""
        self._diverted = bytearray()
        try:
            yield self._diverted
        finally:
            self._diverted = None

    def divert(self, lines: bytes) -> bool:
        """Add lines of output to the capturing buffer, if `diverted` has opened one. Return whether it has."""
        if (diverted := self._diverted) is not None:
            diverted += lines[: _MOST_DIVERTED_BYTES - len(diverted)]
        return diverted is not None

    def _pipe_to(self, destination: int | None) -> int:
        source, inlet = os.pipe()
        self._threads.append(threading.Thread(target=self._copy, args=(source, destination), daemon=True))
        self._threads[-1].start()
        return inlet

    def _copy(self, source: int, destination: int | None) -> None:
        """Copy a pipe of the application's output to a file descriptor, and keep the last lines.

        A terminal gets whole lines, because the progress line would erase the start of one.

        So does every destination while there are passwords, because a read may end inside one.
        """
        unfinished, by_lines = b"", destination is not None and (os.isatty(destination) or bool(PASSWORDS))
        while data := os.read(source, _READ_BYTES):
            text = unfinished + data
            end = text.rfind(b"\n") + 1
            if not end and len(text) > _READ_BYTES:  # a very long line is taken in parts
                end = len(text)
            whole, unfinished = text[:end], text[end:]
            self._take(whole, whole if by_lines else data, destination)
        self._take(unfinished, unfinished + b"\n" if by_lines and unfinished else b"", destination)
        os.close(source)

    def _take(self, kept: bytes, shown: bytes, destination: int | None) -> None:
        if self.divert(kept):
            return
        self._on_lines(text := kept.decode(errors="replace"))
        self.lines.extend(last_lines(text))
        if shown and destination is not None:
            show(without_passwords(shown), destination, self._guard)
