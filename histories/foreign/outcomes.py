"""Classifies the values and errors with which clients report the outcome of an operation."""

import re
from typing import Any

from fencepost.histories.event import FAIL, INFO, OK
from fencepost.histories.foreign.error_names import Meaning, meaning_of
from fencepost.histories.foreign.names import normalize_name

#: Functions that change the object and return none of its values.
COMMANDS = frozenset(
    {"write", "put", "set", "store", "cas", "compareandset", "compareandswap", "enqueue", "push", "delete"}
)
#: The names of a compare-and-set.
COMPARISONS = frozenset({"cas", "compareandset", "compareandswap"})
#: Functions that return true or false to say whether they succeeded.
ATTEMPTS = COMPARISONS | {"acquire", "lock", "trylock"}
#: Functions that take no argument except a key, and return what they find.
QUERIES = frozenset({"read", "syncread", "get", "load", "dequeue", "pop"})
#: The functions that clients commonly call.
CLIENT_FUNCTIONS = (
    COMMANDS
    | ATTEMPTS
    | QUERIES
    | {
        "txn",
        "add",
        "remove",
        "append",
        "release",
        "unlock",
        "transfer",
        "broadcast",
        "insert",
        "send",
        "poll",
        "assign",
        "subscribe",
        "generate",
        "drain",
    }
)

_SUCCESS = frozenset(
    {"ok", "success", "succeeded", "successful", "done", "ack", "acked", "stored", "committed", "true"}
)
_NO_ERROR = frozenset({"", "nil", "<nil>", "null", "none", "noerror", "noerr", "errnone", "errok"})
#: Errors that prove a failure, beyond those of `error_names`.
_REFUSED = re.compile(
    r"errversion|mismatch|notfound|nonode|nodeexists|alreadyexists|illegalgeneration|^fail(ed)?$|^rejected$"
)
#: Errors that say that no answer has arrived.
_NO_ANSWER = re.compile(
    r"timeout|timedout|deadlineexceeded|indeterminate|ambiguous|contextcancell?ed|brokenpipe|"
    r"connection(reset|lost|loss|closed)|^(err|error)?(maybe|unknown|(unexpected)?eof)$"
)
_FAILURE_WORDS = re.compile(
    r"^err|error|fail|timeout|timedout|deadline|abort|reject|refus|denied|unknown|indeterminate|"
    r"maybe|unavailable|conflict|exception|cancel|^false$"
)
#: Only this many characters of a string are examined.
_MAX_CHARACTERS = 300


def _word(value: Any) -> str:
    return normalize_name(str(value)[:_MAX_CHARACTERS])


def is_success(value: Any) -> bool:
    """Return whether the value is only an acknowledgment: true, or a word such as "OK"."""
    return value is True or (isinstance(value, str) and _word(value) in _SUCCESS)


def is_error(value: Any) -> bool:
    """Return whether an error field holds an error. Go writes most errors as {}, and no error as null or ""."""
    if isinstance(value, str):
        return _word(value) not in _NO_ERROR and not is_success(value)
    return value not in (None, 0, [])


def is_not_found(error: Any) -> bool:
    """Return whether the error says that the key does not exist, or that the queue is empty."""
    return meaning_of(error) in (Meaning.NOT_FOUND, Meaning.EMPTY)


def is_refusal(error: Any) -> bool:
    """Return whether the error proves that the operation had no effect."""
    return _REFUSED.search(_word(error)) is not None or meaning_of(error) is not Meaning.OTHER


def is_timeout(error: Any) -> bool:
    """Return whether the error says that the client got no answer."""
    return _NO_ANSWER.search(_word(error)) is not None


def type_of(applied: Any) -> str:
    """Return the completion type for an outcome: true, false, or a word such as "OK", "rejected" or "timeout"."""
    if applied is None or is_success(applied) or applied in (1, 200, 201, 204):
        return OK
    return FAIL if applied in (0, "false") or is_refusal(applied) else INFO


def suggests_failure(value: Any) -> bool:
    """Return whether a string, or the name of a field, suggests a failure or a timeout."""
    return isinstance(value, str) and (_FAILURE_WORDS.search(_word(value)) is not None or is_refusal(value))
