"""Lets a dependency refuse a call in its own protocol: HTTP/1, PostgreSQL or MySQL, without TLS.

A `Dialogue` follows one connection. A database is made to fail the statement and to roll its transaction back, and its
answer becomes the error of a deadlock. So the server is in the state that its client is told.
"""

import re
import struct
from http import HTTPStatus

from fencepost.nemesis.kinds.dependencies import CallProtocol

#: A connection with a longer message is no longer followed.
_MOST_BYTES = 1 << 24
_HTTP_REQUEST = re.compile(rb"[A-Z]{3,7} \S+ HTTP/1\.[01]\r\n")
_COMMENTS = rb"(?is)(?:\s|/\*.*?\*/|--[^\n]*\n)*+"
_CHANGE = rb"(?:INSERT|UPDATE|DELETE|REPLACE|MERGE)\b"
_WRITE = re.compile(_COMMENTS + _CHANGE)
#: Drivers and pools call these, and none of them waits for a lock.
_BUILT_IN = (
    rb"(?:pg_catalog\.)?(?:pg_(?!advisory_(?:xact_)?lock)\w+|current_\w+|txid_\w+|to_\w+|version|database|schema|user|now"
    rb"|set_config|nextval|currval|lastval|last_insert_id|connection_id|row_count|found_rows|uuid|gen_random_uuid|cast"
    rb"|convert|convert_tz|coalesce|concat|timediff|clock_timestamp|unnest|generate_series)\s*\("
)
#: A query of nothing but a function, which may write.
_FUNCTION = rb"SELECT\s+(?:[\w\s,*]+?\sFROM\s+)?(?!%b)[\w.\"`]+\s*\((?!(?:'[^']*'|[^'])*?\bFROM\b)" % _BUILT_IN
_ROW_LOCK = rb"\b(?:FOR\s+(?:NO\s+KEY\s+|KEY\s+)?(?:UPDATE|SHARE)|LOCK\s+IN\s+SHARE\s+MODE)\b"
#: The statements that wait for locks on rows, perhaps behind the start of their transaction.
_LOCKING = re.compile(
    _COMMENTS
    + rb"(?P<begin>(?:BEGIN|START TRANSACTION)[^;]*;\s*)?(?:%b|CALL\b|WITH\b.*\b%b|(?:SELECT|WITH)\b.*%b|%b)"
    % (_CHANGE, _CHANGE, _ROW_LOCK, _FUNCTION)
)
_XA = re.compile(_COMMENTS + rb"XA\s+(?:(?P<start>START|BEGIN)|COMMIT|ROLLBACK)\b")


class Dialogue:
    """Follows the protocol of a connection to a dependency, so that a fault can reject a call.

    This base class is for an unknown protocol, whose calls cannot be rejected.
    """

    def follow(self, sent: bytes) -> CallProtocol | None:
        """Take the client's next bytes. Return the protocol if they have a call that `refusal` can fail."""
        return None

    def refusal(self, sent: bytes) -> bytes:
        """Return the bytes to send to the database in place of the client's last statement, so that it fails."""
        raise NotImplementedError

    def answer(self, received: bytes) -> bytes:
        """Take the server's next bytes, and return what the client gets.

        Raises ConnectionResetError if the server has not done what `refusal` asked for.
        """
        return received


def dialogue_for(first: bytes, is_of_server: bool) -> Dialogue:
    """Recognise the protocol by the first bytes of a connection."""
    if is_of_server:
        return _MySql() if first[3:5] == b"\0\x0a" else Dialogue()
    if _HTTP_REQUEST.match(first):
        return _Http()
    return _PostgreSql() if first[:2] == b"\0\0" and first[4:6] in (b"\0\3", b"\x04\xd2") else Dialogue()


def http_refusal(status: HTTPStatus) -> bytes:
    """Return a response with this status, after which the connection ends."""
    headers = "Retry-After: 1\r\nContent-Length: 0\r\nConnection: close"
    return f"HTTP/1.1 {status.value} {status.phrase}\r\n{headers}\r\n\r\n".encode()


class _Http(Dialogue):
    def follow(self, sent: bytes) -> CallProtocol | None:
        return CallProtocol.HTTP if _HTTP_REQUEST.match(sent) else None


class _PostgreSql(Dialogue):
    """Makes a statement of PostgreSQL fail as if it were the victim of a deadlock.

    The server is asked for an unknown portal. Any error aborts a transaction, as a deadlock does.
    """

    _UNKNOWN = b"fencepost_deadlock"
    _ITS_ERROR = re.compile(rb"(?s)E\0\0..S[^\0]+\0(?:[A-Z][^\0]*\0)*?M[^\0]*%b[^\0]*\0(?:[^\0]+\0)*\0" % _UNKNOWN)
    _DEADLOCK = b"SERROR\0VERROR\0C40P01\0Mdeadlock detected\0\0"

    def __init__(self) -> None:
        self._unread = bytearray()
        self._has_started = self._is_lost = self._is_refusing = False
        #: By name, whether a prepared statement or a portal takes locks.
        self._statements: dict[bytes, bool] = {}
        self._portals: dict[bytes, bool] = {}
        #: The start and the end of the message to replace, and its replacement.
        self._change: tuple[int, int, bytes] | None = None

    def follow(self, sent: bytes) -> CallProtocol | None:
        self._change = None
        start = -len(self._unread)
        self._unread += b"" if self._is_lost else sent
        while len(self._unread) >= 5 and not self._is_lost:
            tag = bytes(self._unread[:1]) if self._has_started else b""
            length = int.from_bytes(self._unread[len(tag) : len(tag) + 4])
            self._is_lost = not 4 <= length <= _MOST_BYTES  # as after a request for TLS
            if self._is_lost or len(self._unread) < (size := len(tag) + length):
                break
            replacement = self._read(tag, bytes(self._unread[len(tag) + 4 : size]))
            if replacement and start >= 0 and self._change is None:
                self._change = start, start + size, self._message(tag, replacement)
            del self._unread[:size]
            start += size
        return None if self._change is None else CallProtocol.POSTGRESQL

    def refusal(self, sent: bytes) -> bytes:
        assert self._change is not None
        start, end, message = self._change
        self._is_refusing = True
        return sent[:start] + message + sent[end:]

    def answer(self, received: bytes) -> bytes:
        if not (self._is_refusing and (error := self._ITS_ERROR.search(received))):
            return received
        self._is_refusing = False
        return received[: error.start()] + self._message(b"E", self._DEADLOCK) + received[error.end() :]

    def _read(self, tag: bytes, body: bytes) -> bytes | None:
        """Follow one message to PostgreSQL. If it runs a statement that takes locks, return a failing substitute."""
        first, _, rest = body.partition(b"\0")
        second = rest.partition(b"\0")[0]
        if not tag:
            self._has_started = body.startswith(b"\0\3")
        elif tag == b"P":
            self._statements[first] = bool(_LOCKING.match(second))
        elif tag == b"B":
            self._portals[first] = self._statements.get(second, False)
        elif tag == b"E" and self._portals.pop(first, False):
            return self._UNKNOWN + b"\0" + rest
        elif tag == b"Q" and (statement := _LOCKING.match(first)):
            return (statement["begin"] or b"") + b"CLOSE %b\0" % self._UNKNOWN
        return None

    @staticmethod
    def _message(tag: bytes, body: bytes) -> bytes:
        return tag + struct.pack(">I", 4 + len(body)) + body


class _MySql(Dialogue):
    """Makes a statement of MySQL fail with a deadlock.

    The statement is replaced by ROLLBACK, which is what InnoDB does to the victim of a deadlock. An XA
    transaction cannot be rolled back like that, so its statements are left alone.
    """

    _QUERY, _PREPARE, _EXECUTE = b"\x03", b"\x16", b"\x17"
    #: The capabilities for compression, TLS and zstd.
    _OPAQUE = 1 << 5 | 1 << 11 | 1 << 26
    #: With the capability for query attributes, each query begins with their number and that of their sets.
    _NO_ATTRIBUTES = b"\0\1"
    _ATTRIBUTES = 1 << 27
    _DEADLOCK = (
        b"\xff" + struct.pack("<H", 1213) + b"#40001Deadlock found when trying to get lock; try restarting transaction"
    )

    def __init__(self) -> None:
        self._offered: int | None = None
        self._capabilities: int | None = None
        #: The ids of the prepared statements that write, and whether the next answer has a further one.
        self._writes: set[bytes] = set()
        self._is_preparing = False
        self._is_in_xa = False
        #: For each command of `refusal` that has no answer yet, whether it must succeed.
        self._own_answers: list[bool] = []
        self._unread = b""

    @property
    def _query(self) -> bytes:
        return self._QUERY + (self._NO_ATTRIBUTES if (self._capabilities or 0) & self._ATTRIBUTES else b"")

    def follow(self, sent: bytes) -> CallProtocol | None:
        if self._capabilities is None:
            self._capabilities = int.from_bytes(sent[4:8], "little") & (self._offered or 0)
        if self._capabilities & self._OPAQUE:
            return None
        # The close of a statement has no answer, so the next command may come with it.
        command = sent[9:] if sent.startswith(b"\5\0\0\0\x19") else sent
        body = command[4:]
        if command != self._packet(0, body):
            return None
        self._is_preparing = body[:1] == self._PREPARE and bool(_WRITE.match(body, 1))
        if body.startswith(self._query) and (xa := _XA.match(body, len(self._query))):
            self._is_in_xa = bool(xa["start"])
        if self._is_in_xa:
            return None
        is_locking = body.startswith(self._query) and _LOCKING.match(body, len(self._query))
        is_prepared_write = body[:1] == self._EXECUTE and body[1:5] in self._writes
        return CallProtocol.MYSQL if command == sent and (is_locking or is_prepared_write) else None

    def refusal(self, sent: bytes) -> bytes:
        rollback, read_only = (
            self._packet(0, self._query + text) for text in (b"ROLLBACK", b"START TRANSACTION READ ONLY")
        )
        # A client may send the types of a statement's parameters only once, so the server must get them.
        commands = [rollback, read_only, sent, rollback] if sent[4:5] == self._EXECUTE else [rollback]
        self._own_answers = [command is not sent for command in commands]
        return b"".join(commands)

    def answer(self, received: bytes) -> bytes:
        if self._offered is None:
            greeting = received[5:].partition(b"\0")[2]
            self._offered = int.from_bytes(greeting[13:15] + greeting[18:20], "little")
        if self._is_preparing and received[4:5] == b"\0":
            self._writes.add(received[5:9])
        self._is_preparing = False
        if not self._own_answers:
            return received
        self._unread += received
        while self._own_answers and len(self._unread) >= (size := 4 + int.from_bytes(self._unread[:3], "little")):
            if self._own_answers.pop(0) and self._unread[4:5] != b"\0":
                # The write may have taken effect. A broken connection leaves that open, and a deadlock would deny it.
                raise ConnectionResetError
            self._unread = self._unread[size:]
        return b"" if self._own_answers else self._packet(1, self._DEADLOCK)

    @staticmethod
    def _packet(sequence: int, body: bytes) -> bytes:
        return len(body).to_bytes(3, "little") + bytes([sequence]) + body
