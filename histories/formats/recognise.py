"""Detects the format of a history from its first lines."""

import re

from fencepost.histories.foreign.time_names import CALL, DURATION, RETURN
from fencepost.histories.formats.interval_times import time_fields
from fencepost.histories.formats.log_lines import is_logged, is_operation
from fencepost.histories.formats.source import Lines, is_cobra, is_comment
from fencepost.histories.formats.transactions.binary import is_bincode
from fencepost.histories.formats.transactions.dbcop import is_dbcop
from fencepost.histories.formats.transactions.plume import is_plume

EDN, JSON_LINES, INTERVALS, LOG, RUN = "edn", "jsonl", "intervals", "log", "fencepost"
PLUME, DBCOP, BINCODE, COBRA, S2 = "plume", "dbcop", "dbcop-bincode", "cobra", "s2"

_JSON = re.compile(r'[\[\s]*\{\s*"')
_HEADER = re.compile(r'\s*\{\s*"header"\s*:')
_OF_RUN = re.compile(r'"(?:format|time_us)"\s*:')
_S2 = re.compile(r'"event"\s*:\s*\{\s*"(?:Start|Finish)"\s*:')
_EDN_EVENT = re.compile(r":type\b|:invoke[\s,]*[:}]")
_KEYWORD = re.compile(r":([\w-]+)")
_TAG = re.compile(r"\s*#[\w{]")
_TOKEN = re.compile(r'"([^"\\\n]*+(?:\\.[^"\\\n]*+)*+)"(\s*:)?|[{}]')
_INVOCATION = re.compile(r':\s*"\s*invoke\s*"', re.IGNORECASE)
_COMPLETION = re.compile(r'"type"\s*:\s*"(?:ok|fail|info)"', re.IGNORECASE)
_PORCUPINE = re.compile(r'"(?:kind|input|clientid)"\s*:', re.IGNORECASE)
_PORCUPINE_EVENT = re.compile(r'"(?:type|kind)"\s*:\s*"(?:call|return)"', re.IGNORECASE)


def recognise(lines: Lines) -> str:
    """Return the format's name. Raises HistoryError if the text is empty or in no known format."""
    if is_bincode(lines.start()):
        return BINCODE
    if is_cobra(lines.start()):
        return COBRA
    while next(lines.look_ahead(1), "").isspace():
        next(lines)
    ahead = lines.sample()
    if not ahead:
        raise lines.error("empty: there is no operation in it", 1)
    if any(is_operation(line) or is_logged(line) for line in ahead):
        return LOG
    start = "".join(line for line in ahead if not is_comment(line) and not line.lstrip().startswith(";")).lstrip()
    if is_plume(start):
        return PLUME
    if is_dbcop(start):
        return DBCOP
    if _HEADER.match(start) and (_OF_RUN.search(start) or len(ahead) == 1):
        return RUN
    if _JSON.match(start):
        return _layout_of_json(start, lines)
    if not start or start[0] in "{[(" or _TAG.match(ahead[0]):
        return INTERVALS if _has_edn_intervals(start, lines) else EDN
    if _is_table(start):
        example = '{"process": 0, "type": "invoke", "f": "write", "value": 3}'
        raise lines.error(f"this looks like CSV, which is not read; write each row as a line of JSON: {example}", 1)
    raise lines.error(f"unknown format: {start.splitlines()[0].strip()[:60]!r}; specify it with --format", 1)


def _is_table(start: str) -> bool:
    """Whether the first two lines have three columns or more."""
    return any(all(row.count(mark) > 1 for row in start.splitlines()[:2]) for mark in ",;\t")


def _has_edn_intervals(start: str, lines: Lines) -> bool:
    if _EDN_EVENT.search(start):
        return False
    roles = {*lines.reading.names.fields.values(), *time_fields(dict.fromkeys(_KEYWORD.findall(start)))}
    return CALL in roles and not roles.isdisjoint((RETURN, DURATION))


def _layout_of_json(start: str, lines: Lines) -> str:
    """Return whether the objects are Jepsen's events, Porcupine's operations or events, or S2's events."""
    if _S2.search(start):
        return S2
    if _INVOCATION.search(start):
        return JSON_LINES
    roles = {*lines.reading.names.fields.values(), *time_fields(_outer_names(start))}
    if _PORCUPINE_EVENT.search(start) or (CALL in roles and roles & {RETURN, DURATION}):
        return INTERVALS
    if _COMPLETION.search(start):
        return JSON_LINES
    return INTERVALS if roles & {CALL, RETURN} or _PORCUPINE.search(start) else JSON_LINES


def _outer_names(start: str) -> dict[str, None]:
    """Return the names of the fields of the outermost objects. The text may end anywhere."""
    names: dict[str, None] = {}
    depth = 0
    for token in _TOKEN.finditer(start):
        depth += (token[0] == "{") - (token[0] == "}")
        if depth == 1 and token[2]:
            names[token[1]] = None
    return names
