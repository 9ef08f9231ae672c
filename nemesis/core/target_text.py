"""Reads and writes a target as text: one node, such as "leader orders-0", or a set, such as "2 controllers".

>>> read_target("a majority of the controllers")
{'role': 'controller', 'count': 'majority'}
>>> read_target("the controller"), read_target("controller")
({'role': 'active-controller'}, {'role': 'controller'})
>>> target_text(read_target("brokers 1,2"))
'broker 1 and broker 2'
"""

import re
from collections.abc import Container, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import FIRST_CLIENT_ID
from fencepost.nemesis.core.aliases import ROLE_ALIASES, ROLE_SYNONYMS, SET_SYNONYMS
from fencepost.nemesis.core.grammar import parse
from fencepost.nemesis.core.targets import NODE_TYPES, ROLE_NEEDS, ROLES, check_target, members

if TYPE_CHECKING:
    from lark import Token, Tree

_COUNTS: dict[str, int | str] = {"one": 1, "two": 2, "three": 3, "four": 4, "five": 5, "both": 2, "every": "all"}
_WITH_IDS = (*NODE_TYPES, "node", "server")


@dataclass(frozen=True, slots=True)
class Member:
    """The words for one role or for some ids, such as "two of the other brokers".

    word: the role as typed, with a hyphen for a space; empty if there is none.
    determiners: the grammar's THE, ITS, ANY and OTHER, with the words that were typed for them.
    names: the words after the role.
    is_everyone: it stands for all nodes but the opposite end of a link, as "the rest" does.
    """

    word: str = ""
    determiners: tuple[tuple[str, str], ...] = ()
    count: int | str | None = None
    ids: tuple[int, ...] = ()
    names: tuple[str, ...] = ()
    is_everyone: bool = False

    @property
    def role(self) -> str:
        """The role that the word means. An unknown word is returned as it is."""
        word = SET_SYNONYMS.get(self.word.lower(), self.word.lower())
        roles = (ROLE_SYNONYMS.get(name, name) for name in (word, word.removesuffix("s")))
        return next((role for role in roles if role in ROLES), self.word)

    @property
    def is_plural(self) -> bool:
        """Whether the word means all nodes with its role, unless they are counted."""
        return self.role in ROLES and self.word.lower() not in (*ROLES, *ROLE_SYNONYMS)

    def typed(self, *determiners: str) -> str | None:
        """Return the first word that is one of these determiners."""
        return next((word for name, word in self.determiners if name in determiners), None)


@dataclass(frozen=True, slots=True)
class Nodes:
    """The words of a target.

    groups: its parts between `and`, each with its members between commas.
    spared: the name after `but`.
    """

    groups: tuple[tuple[Member, ...], ...]
    spared: str | None = None

    @classmethod
    def of(cls, tree: Tree[Token]) -> Nodes:
        """Read a tree of the grammar's rule `nodes`. Raises InputError."""
        parts = _subtrees(tree)
        groups = tuple(tuple(map(_member, _subtrees(group))) for group in parts if group.data == "group")
        return cls(groups, " ".join(map(str, parts[-1].children)) if parts[-1].data == "spared" else None)

    @property
    def only(self) -> Member | None:
        """Its member, if it has just one."""
        first, *further = (member for group in self.groups for member in group)
        return None if further or self.spared else first


def _subtrees(tree: Tree[Token]) -> list[Tree[Token]]:
    return [child for child in tree.children if not isinstance(child, str)]


def _member(tree: Tree[Token]) -> Member:
    member = Member()
    for child in tree.children:
        if not isinstance(child, str):
            first = str(child.children[0]).lower()
            if child.data == "count":
                member = replace(member, count=int(first) if first.isdigit() else _COUNTS.get(first, first))
            else:
                member = replace(member, ids=tuple(number for ids in child.children for number in _ids(str(ids))))
        elif child.type in ("THE", "ITS", "ANY", "OTHER"):
            member = replace(member, determiners=(*member.determiners, (child.type, str(child))))
        elif child.type == "SHARE":
            member = replace(member, count=_COUNTS.get(child.lower(), child.lower()))
        elif child.type == "EVERYONE":
            member = replace(member, word=str(child), is_everyone=True)
        elif child.type == "NUMBERED_ROLE":
            word = child.rstrip("0123456789")
            member = replace(member, word=word.removesuffix("-"), ids=(int(child[len(word) :][:18]),))
        elif member.word:
            member = replace(member, names=(*member.names, str(child)))
        else:
            member = replace(member, word="-".join(child.split()))
    return member


def _ids(text: str) -> range:
    """Read "1", "1-3" or "1..3"."""
    numbers = list(map(int, re.findall("[0-9]+", text)))
    if numbers[0] > numbers[-1]:
        raise InputError(f"{text!r}: a range begins with its lower end, as in 1-3")
    return range(numbers[0], numbers[-1] + 1)


def plugin_target(word: str, own: Container[str]) -> str | None:
    """Return the plugin's target that a word names. It wins over `server` and `replica`, the later roles."""
    name = word.replace("-", "_")
    return name if name in own and (word not in ROLES or word in ("server", "replica")) else None


def read_target(text: str, own: Container[str] = ()) -> dict[str, Any]:
    """Return the stored form of a target. `check_target` refuses an unknown role later. Raises InputError.

    own: the names of the plugins' targets.
    """
    try:
        return target_of(_nodes(text), own)
    except InputError as error:
        meant = ROLE_ALIASES.get(text.partition(" ")[0], ())
        hint = f"; did you mean {' or '.join(meant)}?" if meant else ""
        raise InputError(f"{text!r:.60}: {error}{hint}") from None


@lru_cache(maxsize=1024)
def _nodes(text: str) -> Nodes:
    return Nodes.of(parse(text, "nodes"))


def target_of(nodes: Nodes, own: Container[str] = (), opposite: Nodes | None = None) -> dict[str, Any]:
    """Return the stored form of a target. Raises InputError for a word without a meaning.

    opposite: the other end of the links, to which words such as "its followers" refer.
    """
    found: list[dict[str, Any]] = []
    for member in (member for group in nodes.groups for member in group):
        if member.ids and not member.word:  # as in "brokers 1, 2"
            member = replace(member, word=found[-1].get("type", "node") if found else "node")
        last = opposite.groups[-1][-1] if opposite else None
        relative = member.typed("ITS", "OTHER") or (member.is_everyone and member.word)
        if relative and (last is None or last.is_everyone):
            raise InputError(f"{relative!r:.40} refers to the other end of a link, and no nodes are named there")
        found += _targets(_completed(member, last, own) if last else member, own)
    first, *further = (target | ({"but": nodes.spared} if nodes.spared else {}) for target in found)
    return first | ({"and": further} if further else {})


def _completed(member: Member, opposite: Member, own: Container[str]) -> Member:
    """Give "the majority" the type of the opposite end, and "its followers" its partition."""
    if not member.word and member.count in ("majority", "minority"):
        word = next((name for name in NODE_TYPES if name in opposite.role), opposite.word)
        word = "server" if opposite.is_everyone else word
        return replace(member, word=word, names=opposite.names)
    is_replica = member.role in ("leader", "follower", "replica") and not plugin_target(member.word, own)
    if is_replica and not member.names and ROLE_NEEDS.get(opposite.role) == "partition":
        return replace(member, names=opposite.names)
    return member


def _targets(member: Member, own: Container[str]) -> list[dict[str, Any]]:
    """Return a target for each id of a member, or one for its role."""
    if member.is_everyone:
        return [{"role": "server", "count": "all"}, {"role": "client", "count": "all"}]
    if not member.word and member.count != "all":
        raise InputError(f'a role must follow {member.count}, such as "controllers"')
    if not member.names and (function := plugin_target(member.word, own)):
        member = replace(member, word="plugin", names=(function,))
    role, count = member.role or "server", member.count
    if member.ids:
        return _by_ids(member)
    if member.is_plural and count is None:
        if word := member.typed("ANY"):
            raise InputError(f'{word!r} does not say how many; write "{role}" for one, or "2 {role}s"')
        count = "all"
    if role == "controller" and count is None and member.typed("THE", "ITS") and not member.typed("ANY", "OTHER"):
        role = "active-controller"
    if role == "node" and member != Member(member.word.removesuffix("s")):  # "a node", "nodes"
        role = "server"
    if role == "coordinator" and member.names and not member.names[0].startswith(f"{OFFSETS_TOPIC}-"):
        role = "group-coordinator"
    if len(member.names) > 1 and role not in ("rack", "struck"):
        raise InputError(f"{member.names[1]!r:.40} has no meaning after {member.names[0]!r:.40}")
    target: dict[str, Any] = {"role": role} | ({ROLE_NEEDS[role]: " ".join(member.names)} if member.names else {})
    return [target if count in (None, 1) else target | {"count": count}]


def _by_ids(member: Member) -> list[dict[str, Any]]:
    role = member.role
    if role not in _WITH_IDS:
        unknown = None if role in ROLES else check_target({"role": role})
        raise InputError(unknown or f'no id can follow {role}; write "{role}"')
    if word := member.count or member.typed("ANY"):
        raise InputError(f"{str(word)!r} has no meaning with the ids of nodes; leave one of them out")
    # Clients count from 0, as in the output. Servers have their ids.
    first = FIRST_CLIENT_ID if role == "client" else 0
    return [
        {"role": "node", "id": first + number} | ({"type": role} if role in NODE_TYPES else {}) for number in member.ids
    ]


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
