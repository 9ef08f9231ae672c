"""Recognises the errors with which a store answers a request, such as "not found", in the spellings of other tools.

>>> meaning_of(["key-does-not-exist", "no such key"]).name, meaning_of({"code": 22}).name
('NOT_FOUND', 'MISMATCH')
>>> meaning_of("node-not-found").name, meaning_of("table not found").name
('OTHER', 'MAYBE_NOT_FOUND')
"""

import re
from enum import Enum, auto
from functools import lru_cache
from typing import Any

from fencepost.histories.foreign.names import words_of


class Meaning(Enum):
    """What an error says about the object."""

    #: The key does not exist.
    NOT_FOUND = auto()
    #: Something does not exist, but it may be something other than the key.
    MAYBE_NOT_FOUND = auto()
    #: The queue has no element.
    EMPTY = auto()
    #: A compare-and-set saw another value or version.
    MISMATCH = auto()
    #: It says nothing about the object, like a timeout.
    OTHER = auto()


#: The error of a compare-and-set that returned false.
COMPARISON_FAILED = "comparison failed"

_MISSING = r"(?:is |was )?(?:not ?found|does not exists?|doesn t exist|not exists?)"
_DATA = r"(?:key|record|item|entry|value|object|document|row)"
_SERVICE = (
    r"(?:node|host|server|peer|leader|primary|replica|member|route|region|shard|service|endpoint|session|lease|"
    r"connection|transaction|txn|method|handler|class|command|module)"
)
_SETTING = r"(?:term|epoch|cluster|id|checksum|crc|size|length|type|protocol|schema|config|configuration|tls|api)"
#: With these words, the store may never have looked at the key.
_TROUBLE = r"\b(?:time ?out|timed out|deadline|unavailable|crash|retries)\b"
#: Keys that are not the object's, and things that belong to its key.
_OTHER_KEY = (
    rf"\b(?:api|access|routing|encryption|secret|private|public|signing|{_SERVICE}(?: for| of)?) key\b"
    r"|\bkey (?:range|space)\b"
)
#: Words that often mean "not found", but not always.
_HINTS = (
    r"\b(?:missing|absent|enoent|cache miss|non ?existent|doesnt exist|notexist|not present|(?:can ?not|could not) find"
    rf"|unknown {_DATA}|no (?:{_DATA}|result|data)s?)\b|^(?:nil|null)$|^(?:(?:http|error|status|code) )*404\b"
)
#: Patterns for the words of an error, in lower case and separated by spaces. The first that matches decides.
#: 20 and 22 are Maelstrom's codes; 404 and 412 are those of HTTP.
_MEANINGS = (
    (rf"\b{_SERVICE}(?: record| \d+| [a-z] \d+)? ?not ?found|\bno such host\b", Meaning.OTHER),
    (rf"^(?=.*(?:{_TROUBLE}|{_OTHER_KEY})).*(?:{_MISSING}|\bno such\b)", Meaning.MAYBE_NOT_FOUND),
    (_TROUBLE, Meaning.OTHER),
    (rf"\b(?:{_DATA}|key(?: \w+){{1,3}}) ?{_MISSING}|\bno ?such ?{_DATA}\b", Meaning.NOT_FOUND),
    (rf"^(?:err |error )?{_MISSING}(?: error| exception)?$|\bcode not found\b", Meaning.NOT_FOUND),
    (r"\b(?:err ?)?no ?key$|\bno ?node(?: exception| error| for\b|$)|^key ?error\b", Meaning.NOT_FOUND),
    (r"^redis nil$|\bno rows\b|^20$", Meaning.NOT_FOUND),
    (rf"^(?:err |error )?(?:{_DATA} (?:is )?(?:missing|absent)|missing {_DATA})$", Meaning.NOT_FOUND),
    (rf"{_MISSING}|\bno such\b|\bkey error\b", Meaning.MAYBE_NOT_FOUND),
    (rf"^(?!.*\b(?:{_SERVICE}|quorum)\b).*(?:{_HINTS})", Meaning.MAYBE_NOT_FOUND),
    (r"\bpop from (?:an )?empty\b", Meaning.EMPTY),
    (r"^(?:err ?)?(?:queue ?|stack ?)?(?:is )?empty(?: queue| stack)?(?: error| exception)?$", Meaning.EMPTY),
    (rf"\b(?:{_SERVICE}|{_SETTING})(?: version)? mismatch", Meaning.OTHER),
    (r"precondition ?failed|(?:compare|comparison|cas) ?failed|conditional check failed", Meaning.MISMATCH),
    (r"did ?not ?succeed|mismatch|not ?equal|bad ?version|^err ?version$|^(?:22|412)$", Meaning.MISMATCH),
)
#: The fields that may name an error that is a map, the most exact first.
_NAMING_FIELDS = ("name", "code", "errorcode", "error", "type", "reason", "status", "message", "text")
#: Only this many characters of an error are examined.
_MAX_CHARACTERS = 300


def meaning_of(error: Any) -> Meaning:
    """Return what an error says about the object. It may be a name, a code, a text, or a list or a map of these.

    A list is a name followed by details, as in Jepsen. The details may be about anything, so they never prove that the
    key is missing: `[:crash "key not found"]` is in doubt.
    """
    if isinstance(error, dict):
        fields = {"".join(words_of(name)): value for name, value in error.items()}
        meanings = [_meaning_of_part(fields[name]) for name in _NAMING_FIELDS if name in fields]
        meaning = next((meaning for meaning in meanings if meaning is not Meaning.OTHER), Meaning.OTHER)
        return _in_doubt(meaning) if any(_is_trouble(fields.get(name)) for name in _NAMING_FIELDS) else meaning
    if not isinstance(error, list | tuple):
        return _meaning_of_part(error)
    name = _meaning_of_part(error[0]) if error else Meaning.OTHER
    details = [_meaning_of_part(part) for part in error[1:] if isinstance(part, str)]
    if name is Meaning.OTHER and Meaning.NOT_FOUND in details:
        return Meaning.MAYBE_NOT_FOUND
    if name is Meaning.OTHER and Meaning.MISMATCH in details and not _is_trouble(error[0]):
        return Meaning.MISMATCH
    return name


def _is_trouble(part: Any) -> bool:
    return isinstance(part, str) and re.search(_TROUBLE, " ".join(words_of(part[:_MAX_CHARACTERS]))) is not None


def _in_doubt(meaning: Meaning) -> Meaning:
    return Meaning.MAYBE_NOT_FOUND if meaning in (Meaning.NOT_FOUND, Meaning.MAYBE_NOT_FOUND) else Meaning.OTHER


def _meaning_of_part(part: Any) -> Meaning:
    return _meaning_of_text(str(part)[:_MAX_CHARACTERS]) if isinstance(part, str | int) else Meaning.OTHER


@lru_cache(maxsize=1_024)
def _meaning_of_text(text: str) -> Meaning:
    words = " ".join(words_of(text))
    return next((meaning for pattern, meaning in _MEANINGS if re.search(pattern, words)), Meaning.OTHER)
