"""The words with which clients report how an operation ended."""

import re
from typing import Any

from fencepost.histories.event import FAIL, INFO, OK
from fencepost.histories.foreign.names import normalize_name

#: Functions that change something and return no value of the object.
COMMANDS = frozenset({"write", "put", "set", "store", "cas", "compareandset", "compareandswap", "enqueue", "push",
                      "delete"})
#: Functions that may or may not succeed, and say so with true or false.
ATTEMPTS = frozenset({"cas", "compareandset", "compareandswap", "acquire", "lock", "trylock"})
#: Functions that take no argument but a key, and return what they find.
QUERIES = frozenset({"read", "syncread", "get", "load", "dequeue", "pop"})

_SUCCESS = frozenset({
    "ok", "success", "succeeded", "successful", "done", "ack", "acked", "stored", "committed", "true"})
_NO_ERROR = frozenset({"", "nil", "<nil>", "null", "none", "noerror", "noerr", "errnone", "errok"})
_NOT_FOUND = re.compile(r"nokey|notfound|nosuchkey|keydoesnotexist|keyerror|^(err)?(queue)?empty$")
_REFUSED = re.compile(r"errversion|badversion|mismatch|preconditionfailed|comparefailed|casfailed|didnotsucceed|"
                      r"notequal|nonode|nodeexists|alreadyexists|illegalgeneration|^fail(ed)?$|^rejected$")
_TROUBLE = re.compile(r"^err|error|fail|timeout|timedout|deadline|abort|reject|refus|denied|unknown|indeterminate|"
                      r"maybe|unavailable|conflict|exception|cancel|^false$")
#: No more of a text is looked at.
_LONGEST = 300


def _word(value: Any) -> str:
    return normalize_name(str(value)[:_LONGEST])


def is_success(value: Any) -> bool:
    """Whether the value only says that all went well: true, or a word such as "OK"."""
    return value is True or (isinstance(value, str) and _word(value) in _SUCCESS)


def is_error(value: Any) -> bool:
    """Whether the content of an error field is an error. Go writes most errors as {}, and none as null or ""."""
    if isinstance(value, str):
        return _word(value) not in _NO_ERROR and not is_success(value)
    return value not in (None, 0, [])


def is_not_found(error: Any) -> bool:
    """Whether the error says that the key does not exist, or that the queue is empty."""
    return _NOT_FOUND.search(_word(error)) is not None


def is_refusal(error: Any) -> bool:
    """Whether the error proves that the operation had no effect."""
    return _REFUSED.search(_word(error)) is not None or is_not_found(error)


def type_of(applied: Any) -> str:
    """The type of a completion with this outcome: true or false, or a word such as "OK", "rejected" or "timeout"."""
    if applied is None or is_success(applied) or applied in (1, 200, 201, 204):
        return OK
    return FAIL if applied in (0, "false") or is_refusal(applied) else INFO


def is_trouble(value: Any) -> bool:
    """Whether a text, or the name of a field, speaks of a failure or a timeout."""
    return isinstance(value, str) and (_TROUBLE.search(_word(value)) is not None or is_refusal(value))
