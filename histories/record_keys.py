"""The ids of records with keys: `a=p0-3` has the key `a`, and `a=None:p0-4` is a tombstone of that key.

The id of any other record of a workload, such as `p0-5`, is its key too. `java/clients/Values.java` has the same forms.

>>> [keyed_id("a", "p0-4", deletes) for deletes in (False, True)]
['a=p0-4', 'a=None:p0-4']
>>> record_key("a=None:p0-4"), record_key("p0-5")
('a', None)
"""

import re

_KEY = re.compile(r"(?!p\d+-\d+\Z)[\w.-]{1,200}", re.ASCII)
_KEYED_ID = re.compile(r"([\w.-]+)=(None:)?p\d+-\d+", re.ASCII)


def is_record_key(text: str) -> bool:
    """Return whether a workload may use this key. It must not be the key of a record that was sent without one."""
    return _KEY.fullmatch(text) is not None


def keyed_id(key: str, record: str, deletes: bool) -> str:
    """Return the id that a new record gets with this key. With an empty key it keeps its own."""
    return f"{key}={'None:' if deletes else ''}{record}" if key else record


def record_key(record: object) -> str | None:
    """Return the key that a workload has given to the record with this id, or None."""
    found = _KEYED_ID.fullmatch(record) if isinstance(record, str) else None
    return None if found is None else found[1]


def is_tombstone(record: object) -> bool:
    """Return whether this is the id of a workload's tombstone."""
    found = _KEYED_ID.fullmatch(record) if isinstance(record, str) else None
    return found is not None and found[2] is not None
