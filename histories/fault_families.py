"""Names for several kinds of fault: the families that summaries count, planes, and the faults that test an invariant.

`--faults` takes each of these names. One injected member satisfies it.
"""

from fencepost.histories.fault_traits import TRAITS, TRAITS_BY_PLANE, Trait, has_trait

#: A fault counts for the first family of which it has a trait.
FAMILIES = {
    "crash": Trait.KILLS_PROCESS,
    "pause": Trait.PAUSES_PROCESS,
    "partition": Trait.CUTS_LINKS | Trait.SPLITS_CLUSTER,
    "delay": Trait.DELAYS_MESSAGES | Trait.HOLDS_MESSAGES | Trait.LOSES_PACKETS | Trait.DELAYS_FSYNC,
}
_DEPOSING = ("pause", "isolate", "one-way", "cut-roles", "halves", "expire-session", "delete-controller")
_LOSING = ("kill", "power-loss", "shutdown", "isolate", "link", "pause", "slow-fsync")
#: The kinds that put each invariant to the test, under the name of its claim.
INVARIANT_FAULTS = {
    "single-controller": (*_DEPOSING, "bridge", "majorities-ring", "kill", "power-loss"),
    "epoch-fencing": (*_DEPOSING, "hold", "slow", "slow-controller", "kill", "elect-leader"),
    "committed-offsets": _LOSING,
    "acknowledged-records": (*_LOSING, "reassign-partition"),
    "metadata-consistency": (
        *("kill", "power-loss", "pause", "cut-roles", "hold", "reset"),
        *("create-topic", "delete-topic", "alter-config", "reassign-partition"),
    ),
}
#: Every name for several kinds. `pause` is a kind too, and the only member of its family.
GROUP_NAMES = tuple(name for name in (*FAMILIES, *TRAITS_BY_PLANE, *INVARIANT_FAULTS) if name not in TRAITS)


def family_of(kind: str) -> str | None:
    """Return the family of a kind of fault, if it has one."""
    return next((name for name, traits in FAMILIES.items() if has_trait(kind, traits)), None)


def is_meant_by(name: str, kind: str) -> bool:
    """Return whether `name` is this kind, its family, its plane, or an invariant that it tests."""
    return name in (kind, family_of(kind)) or kind in INVARIANT_FAULTS.get(name, TRAITS_BY_PLANE.get(name, ()))
