"""Where the user's files take a new setting, and what the platform does not let the user change.

`advise --patch` needs this to add a setting that no file has yet. A slot is such a place, with the syntax of its file.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

from fencepost.harness.options.formats.yaml_tree import YamlText, mapping_at
from fencepost.model.configuration.properties_file import Property


class Syntax(Enum):
    """The syntax in which settings are written at one place of a file."""

    #: Lines `name=value`, in a file of their own or in a block of text.
    LINES = auto()
    #: In YAML: `name: value`, `- name=value`, and `- {name: ..., value: ...}`.
    MAP = auto()
    LIST = auto()
    ENTRIES = auto()
    #: In YAML: a block of lines that does not exist yet.
    NEW_TEXT = auto()
    #: In Terraform: the entries of a map, a map that a module does not have yet, and a new aws_msk_configuration.
    HCL_MAP = auto()
    NEW_HCL_MAP = auto()
    NEW_MSK_CONFIGURATION = auto()
    #: In Terraform: a text or a map that exists, and has no setting yet.
    EMPTY_HCL = auto()


@dataclass(frozen=True, slots=True)
class Slot:
    """A place in a user's file where `advise --patch` can add settings."""

    syntax: Syntax
    #: The file and line at which it is, or beside which it would be.
    origin: str
    #: For lines: the settings that are there already.
    neighbours: tuple[Property, ...] = ()
    #: For YAML: the key at `origin`. For Terraform: the name of what is new.
    key: str = ""
    #: For YAML: the keys that lead to the settings from the mapping that has `key`. They need not exist.
    path: tuple[str, ...] = ()
    #: Settings are variables with this prefix, unless it is empty.
    prefix: str = ""
    #: (a setting, its key here), for a chart that has its own names.
    names: tuple[tuple[str, str], ...] = ()

    def spelled(self, name: str) -> str:
        """The key that a setting has here."""
        return self.prefix + name.upper().replace(".", "_") if self.prefix else dict(self.names).get(name, name)


@dataclass(frozen=True, slots=True)
class NodeGroup:
    """Nodes that get their settings from the same place."""

    origin: str
    properties: Sequence[Property]
    #: None if no place is safe for a new setting.
    slot: Slot | None
    is_broker: bool = True
    #: The key that counts them, if raising it is all that more brokers need.
    size: Property | None = None
    #: The slot for the settings that its `names` list.
    named_slot: Slot | None = None

    def slot_for(self, name: str) -> Slot | None:
        """Where this setting belongs."""
        return self.named_slot if self.named_slot and name in dict(self.named_slot.names) else self.slot


@dataclass(frozen=True, slots=True)
class HostedLimits:
    """What a hosted service prescribes."""

    #: Each zone has equally many brokers. 0 if brokers can be added anywhere.
    zones: int = 0
    #: The settings of brokers that cannot be changed.
    fixed: frozenset[str] = frozenset()


def lines_slot(neighbours: Sequence[Property], prefix: str = "", syntax: Syntax = Syntax.LINES) -> Slot | None:
    """Return the place for new settings beside these, each of which has its own line. None without any."""
    return Slot(syntax, neighbours[-1].origin, tuple(neighbours), prefix=prefix) if neighbours else None


def yaml_slot(mapping: Any, path: tuple[str, ...], syntax: Syntax, prefix: str = "") -> Slot | None:
    """Return the place for new settings under these keys of a YAML mapping.

    If files override each other, it is in the one that counts.
    """
    if len(path) > 1 and mapping_at(mapping, path[0]):
        return yaml_slot(mapping[path[0]], path[1:], syntax, prefix)
    keys = [key for key in mapping_at(mapping) if isinstance(key, YamlText)]
    if not keys:
        return None
    key = next((key for key in keys if key in path[:1]), keys[-1])
    return Slot(syntax, key.origin, key=str(key), path=path, prefix=prefix)


def stated(mapping: Any, key: str) -> Property | None:
    """A scalar of a mapping with its position."""
    value = mapping_at(mapping) and mapping.get(key)
    return Property(key, str(value).strip(), value.origin) if isinstance(value, YamlText) else None
