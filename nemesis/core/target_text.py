"""Reads and writes a target as text: one node, such as "leader orders-0", or a set, such as "2 controllers".

>>> read_target("a majority of the controllers")
{'role': 'controller', 'count': 'majority'}
>>> target_text(read_target("brokers 1,2"))
'broker 1 and broker 2'
"""

import re
from collections.abc import Container, Mapping
from contextlib import suppress
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.header import FIRST_CLIENT_ID
from fencepost.nemesis.core.aliases import ROLE_SYNONYMS, SET_SYNONYMS
from fencepost.nemesis.core.targets import NODE_TYPES, ROLE_NEEDS, ROLES, SHARES, members

#: A name of the user's choice follows these words, so it is never read as a word of the grammar.
BEFORE_NAME = ("rack", "struck", "but", "plugin", "transaction-coordinator", "txn-coordinator")
_NUMBERS = {"one": 1, "two": 2, "three": 3, "four": 4, "five": 5}
_ARTICLES = ("the", "a", "an", "any", "random", "of", "its")
_ID = "[0-9]{1,9}"


def plugin_target(word: str, own: Container[str]) -> str | None:
    """Return the plugin's target that a word names. It wins over `server` and `replica`, the later roles."""
    name = word.replace("-", "_")
    return name if name in own and (word not in ROLES or word in ("server", "replica")) else None


def read_target(text: str, own: Container[str] = ()) -> dict[str, Any]:
    """Return the stored form of a target. `check_target` refuses an unknown role later. Raises InputError.

    own: the names of the plugins' targets.
    """
    words, _, spared = text.partition(" but ")
    if function := plugin_target(words.strip(), own):
        words = f"plugin {function}"
    first, *further = _members(words.strip())
    if spared:
        for member in (first, *further):
            member["but"] = spared.strip()
    return first | ({"and": further} if further else {})


def _members(text: str) -> list[dict[str, Any]]:
    role, _, name = text.partition(" ")
    if role in BEFORE_NAME and " and " not in name:  # the name may have commas
        return _part(text, "node")
    found: list[dict[str, Any]] = []
    for part in re.split(r",? +and +|,", text):
        found += _part(part, found[-1].get("type", "node") if found else "node")
    return found


def _part(text: str, node_type: str) -> list[dict[str, Any]]:
    """Read a role with its count, or ids. node_type: that of a bare id, as in "brokers 1, 2"."""
    if ids := _ids(text):
        return [_node(node_type, number) for number in ids]
    text = re.sub(rf"(?i)^ *({'|'.join(NODE_TYPES)}|zookeeper server|instance|node)[ -]*(?={_ID} *$)", r"\1 ", text)
    count, words = _count(text.split())
    if not words and count == "all":
        words = ["servers"]
    if not words:
        raise InputError(f'{text!r:.60} names no role, such as "controllers"')
    role, is_plural, words = _role(words)
    if role in (*NODE_TYPES, "node", "server") and count is None and (ids := _ids(" ".join(words))):
        return [_node(role, number) for number in ids]
    if role == "node" and not words and text.strip() != "node":
        role = "server"
    target: dict[str, Any] = {"role": role}
    while len(words) > 1 and words[0] in ("of", "partition"):
        del words[0]
    if words and role in ROLE_NEEDS:
        target[ROLE_NEEDS[role]] = " ".join(words)
    elif words and role in NODE_TYPES:
        raise InputError(f'{text!r:.60}: only a number can follow {role}; write "{role}" for any {role}')
    elif words and role in ROLES:
        raise InputError(f'{text!r:.60}: nothing can follow {role}; write "{role}"')
    if count is None and is_plural:
        count = "all"
    return [target if count in (None, 1) else target | {"count": count}]


def _count(words: list[str]) -> tuple[int | str | None, list[str]]:
    """Split "a majority of the brokers" into its count and the words from the role on."""
    count: int | str | None = None
    for position, word in enumerate(map(str.lower, words)):
        if count is None and word in (*SHARES, "both", *_NUMBERS):
            count = _NUMBERS.get(word, 2 if word == "both" else word)
        elif count is None and re.fullmatch(_ID, word):
            count = int(word)
        elif word not in _ARTICLES or position == len(words) - 1:
            return count, words[position:]
    return count, []


def _role(words: list[str]) -> tuple[str, bool, list[str]]:
    """Return the role with which the words begin, whether it is a plural, and the remaining words."""
    for length in (2, 1):
        typed = "-".join(words[:length]).lower()
        typed = SET_SYNONYMS.get(typed, typed)
        for name in (typed, typed.removesuffix("s")):
            if (role := ROLE_SYNONYMS.get(name, name)) in ROLES:
                return role, name != typed, words[length:]
    return "".join(words[:1]), False, words[1:]


def _ids(text: str) -> list[int]:
    """Read "1", "1 2" or "1-3". Empty for any other text."""
    if span := re.fullmatch(r" *([0-9]{1,3})(?:-|\.\.)([0-9]{1,3}) *", text):
        return list(range(int(span[1]), int(span[2]) + 1))
    return list(map(int, text.split())) if all(re.fullmatch(_ID, word) for word in text.split()) else []


def _node(node_type: str, number: int) -> dict[str, Any]:
    """Clients count from 0, as in the output. Servers have their ids."""
    node = {"role": "node", "id": number + (FIRST_CLIENT_ID if node_type == "client" else 0)}
    return node | ({"type": node_type} if node_type in NODE_TYPES else {})


def target_text(target: Mapping[str, Any]) -> str | None:
    """Return a target as text, or None if no text means exactly the same."""
    text = " and ".join(map(_member_text, members(target))) + (f" but {target['but']}" if "but" in target else "")
    with suppress(InputError):
        if read_target(text) == target:
            return text
    return None


def _member_text(member: Mapping[str, Any]) -> str:
    role, count = member.get("type", member.get("role")), member.get("count")
    own = [value for name, value in member.items() if name not in ("role", "type", "but", "count")]
    if role == "client" and type(member.get("id")) is int:
        own = [member["id"] - FIRST_CLIENT_ID]
    share = f"a {count} of" if count in ("majority", "minority") else count
    return " ".join(map(str, [role if count is None else f"{share} {role}s", *own]))
