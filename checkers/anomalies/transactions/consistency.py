"""The hierarchy of consistency models, and the anomalies that each model forbids.

Sources:

- Adya, *Weak Consistency* (1999): PL-1 to PL-3, PL-SS and snapshot isolation. "Repeatable read" is PL-2.99.
- Cerone, Bernardi and Gotsman (CONCUR 2015): read atomic, causal, prefix and parallel snapshot isolation.
- Bailis et al. (VLDB 2014): monotonic atomic view and cursor stability.
- Daudjee and Salem (2004, 2006): the strong and strong session models.
- Elle's version of all these.

Strong models respect real time, and strong session models the order of each process. No other model has session order.
Biswas and Enea's (OOPSLA 2019) read committed, read atomic and causal consistency are the strong session variants of
monotonic atomic view, read atomic and causal.
"""

from collections.abc import Iterable, Iterator
from functools import cache
from graphlib import TopologicalSorter

from fencepost.histories.errors import InputError

#: Model -> the models that it directly implies.
_WEAKER = {
    "strict-serializable": ("strong-session-serializable", "strong-snapshot-isolation"),
    "strong-session-serializable": ("serializable", "strong-session-snapshot-isolation"),
    "serializable": ("repeatable-read", "snapshot-isolation", "update-serializable", "view-serializable"),
    "strong-snapshot-isolation": ("strong-session-snapshot-isolation", "strong-prefix"),
    "strong-session-snapshot-isolation": ("snapshot-isolation", "strong-session-prefix"),
    "strong-prefix": ("strong-session-prefix", "strong-read-committed"),
    "strong-session-prefix": ("prefix", "strong-session-causal"),
    "strong-session-causal": ("causal-cerone", "strong-session-read-atomic"),
    "strong-session-read-atomic": ("read-atomic", "strong-session-monotonic-atomic-view"),
    "strong-session-monotonic-atomic-view": ("monotonic-atomic-view", "strong-session-read-committed"),
    "strong-read-committed": ("strong-session-read-committed", "strong-read-uncommitted"),
    "strong-session-read-committed": ("read-committed", "strong-session-read-uncommitted"),
    "strong-read-uncommitted": ("strong-session-read-uncommitted",),
    "strong-session-read-uncommitted": ("read-uncommitted",),
    "update-serializable": ("forward-consistent-view",),
    "snapshot-isolation": (
        "forward-consistent-view",
        "monotonic-snapshot-read",
        "parallel-snapshot-isolation",
        "prefix",
    ),
    "parallel-snapshot-isolation": ("causal-cerone", "update-atomic"),
    "prefix": ("causal-cerone",),
    "causal-cerone": ("read-atomic",),
    "update-atomic": ("read-atomic",),
    "read-atomic": ("monotonic-atomic-view",),
    "repeatable-read": ("cursor-stability", "monotonic-atomic-view"),
    "forward-consistent-view": ("consistent-view",),
    "consistent-view": ("cursor-stability", "monotonic-view"),
    "cursor-stability": ("read-committed",),
    "monotonic-view": ("monotonic-atomic-view",),
    "monotonic-atomic-view": ("read-committed",),
    "monotonic-snapshot-read": ("monotonic-view",),
    "read-committed": ("read-uncommitted",),
}

ALIASES = {
    "pl-1": "read-uncommitted",
    "pl-2": "read-committed",
    "pl-2l": "monotonic-view",
    "pl-cs": "cursor-stability",
    "pl-2+": "consistent-view",
    "pl-fcv": "forward-consistent-view",
    "pl-msr": "monotonic-snapshot-read",
    "pl-si": "snapshot-isolation",
    "pl-2.99": "repeatable-read",
    "pl-3u": "update-serializable",
    "pl-3": "serializable",
    "conflict-serializable": "serializable",
    "pl-ss": "strict-serializable",
    "strong-serializable": "strict-serializable",
    "strict-serialisable": "strict-serializable",
    "serialisable": "serializable",
    "1sr": "serializable",
    "session-serializable": "strong-session-serializable",
    "strong-session-pl-1": "strong-session-read-uncommitted",
    "strong-session-pl-2": "strong-session-read-committed",
    "strong-pl-1": "strong-read-uncommitted",
    "strong-pl-2": "strong-read-committed",
    "causal": "strong-session-causal",
    "causal-consistency": "strong-session-causal",
    "prefix-consistency": "prefix",
    "serializability": "serializable",
    "strict-serializability": "strict-serializable",
    "si": "snapshot-isolation",
}

#: Models of single objects, which Elle knows too. They forbid none of the anomalies of transactions.
SINGLE_OBJECT = (
    "linearizable",
    "sequential",
    "pram",
    "monotonic-reads",
    "monotonic-writes",
    "read-your-writes",
    "writes-follow-reads",
)

PROCESS, REALTIME = "-process", "-realtime"
VARIANTS = ("", PROCESS, REALTIME)
NONMONOTONIC, FRACTURED, CAUSALITY = "nonmonotonic-read", "fractured-read", "causality-violation"
NON_PREFIX, G_UPDATE = "non-prefix-read", "G-update"
MISSED_OWN_WRITE = "missed-own-write"
#: The anomalies of reads that miss a visible write, special cases first.
VISIBILITY = tuple(kind + variant for variant in ("", PROCESS) for kind in (NONMONOTONIC, FRACTURED, CAUSALITY))
NO_PREFIX_ORDER, NO_SNAPSHOT_ORDER, NO_SERIAL_ORDER = "no-prefix-order", "no-snapshot-order", "no-serial-order"
#: The anomalies that the exact search finds, special cases first: every order of the writes closes a forbidden cycle.
NO_ORDER = (NO_PREFIX_ORDER, NO_SNAPSHOT_ORDER, NO_SERIAL_ORDER)

#: Model -> the anomalies that it forbids, in addition to their special cases and to what weaker models forbid.
_FORBIDS = {
    "read-uncommitted": (
        "G0",
        "duplicate-elements",
        "cyclic-versions",
        "garbage-read",
        "misordered-appends",
        MISSED_OWN_WRITE,
    ),
    "read-committed": ("G1a", "G1b", "G1c"),
    "cursor-stability": ("lost-update",),
    "update-atomic": ("lost-update",),
    "monotonic-atomic-view": (NONMONOTONIC,),
    "read-atomic": ("internal", "future-read", FRACTURED),
    "causal-cerone": (CAUSALITY,),
    "prefix": (NON_PREFIX,),
    "update-serializable": (G_UPDATE,),
    "parallel-snapshot-isolation": ("G-single",),  # Cerone and Gotsman, *Analysing Snapshot Isolation* (PODC 2016)
    "consistent-view": ("G-single", "internal"),
    "snapshot-isolation": ("G-nonadjacent",),
    "repeatable-read": ("G2-item", "lost-update", "internal"),
    "strong-session-read-uncommitted": ("G0-process",),
    "strong-session-read-committed": ("G1c-process",),
    "strong-session-monotonic-atomic-view": (NONMONOTONIC + PROCESS,),
    "strong-session-read-atomic": (FRACTURED + PROCESS,),
    "strong-session-causal": (CAUSALITY + PROCESS,),
    "strong-session-prefix": (NO_PREFIX_ORDER + PROCESS,),
    "strong-session-snapshot-isolation": ("G-nonadjacent-process",),
    "strong-session-serializable": ("G2-item-process",),
    "strong-read-uncommitted": ("G0-realtime",),
    "strong-read-committed": ("G1c-realtime",),
    "strong-prefix": (NO_PREFIX_ORDER + REALTIME,),
    "strong-snapshot-isolation": ("G-nonadjacent-realtime",),
    "strict-serializable": ("G2-item-realtime",),
}

#: Anomaly -> the anomalies of which it is a special case. The entries of cycles also hold for their variants.
_SPECIAL_CASE_OF = {
    "G0": ("G1c",),
    "G-single": ("G-nonadjacent",),
    "G-nonadjacent": ("G2-item",),
    "future-read": ("G1c",),
    MISSED_OWN_WRITE: ("internal",),
    "incompatible-order": ("G1a",),
    "dirty-update": ("G1a",),
    "lost-update": ("G2-item",),
    NON_PREFIX: ("G-nonadjacent",),
    G_UPDATE: ("G2-item",),
    NO_PREFIX_ORDER: (NO_SNAPSHOT_ORDER,),
    NO_SNAPSHOT_ORDER: (NO_SERIAL_ORDER, "G-nonadjacent"),
    NO_SERIAL_ORDER: ("G2-item",),
    # Whatever the order of versions, a read that misses a visible write closes a cycle with one anti-dependency.
    NONMONOTONIC: (FRACTURED, NONMONOTONIC + PROCESS),
    NONMONOTONIC + PROCESS: (FRACTURED + PROCESS,),
    FRACTURED: (CAUSALITY, FRACTURED + PROCESS),
    FRACTURED + PROCESS: (CAUSALITY + PROCESS,),
    CAUSALITY: ("G-single", CAUSALITY + PROCESS),
    CAUSALITY + PROCESS: ("G-single" + PROCESS,),
}

#: Elle's and Adya's other names for these anomalies or groups of them. An empty entry (GSIa, ...) cannot be seen in a
#: history of reads and writes, and Elle never reports it.
OTHER_NAMES: dict[str, tuple[str, ...]] = {
    **{f"G1{variant}": ("G1a", "G1b", f"G1c{variant}") for variant in VARIANTS},
    **{f"G2{variant}": (f"G2-item{variant}",) for variant in VARIANTS},
    **{f"{name}-item{variant}": (name + variant,) for name in ("G-single", "G-nonadjacent") for variant in VARIANTS},
    "GSI": ("G-single",),
    "GSIb": ("G-single",),
    "G-SI": ("G-single",),
    "G-SIb": ("G-single",),
    "G-cursor": ("lost-update",),
    "write-skew": ("G2-item", "lost-update"),
    "PL-1-cycle-exists": ("G0",),
    "PL-2-cycle-exists": ("G1c",),
    "PL-2.99-cycle-exists": ("G2-item",),
    "PL-3-cycle-exists": ("G2-item",),
    "PL-SI-cycle-exists": ("G-nonadjacent",),
    "PL-SS-cycle-exists": ("G2-item-realtime",),
    "strong-session-PL-1-cycle-exists": ("G0-process",),
    "strong-session-PL-2-cycle-exists": ("G1c-process",),
    "strong-PL-1-cycle-exists": ("G0-realtime",),
    "strong-PL-2-cycle-exists": ("G1c-realtime",),
    "strong-session-snapshot-isolation-cycle-exists": ("G-nonadjacent-process",),
    "strong-snapshot-isolation-cycle-exists": ("G-nonadjacent-realtime",),
    "strong-session-serializable-cycle-exists": ("G2-item-process",),
    "GSIa": (),
    "G-monotonic": (),
    "G-MSR": (),
    "predicate-read-miss": (),
}
#: Names that stand for exactly the listed anomalies, without their special cases.
_EXACT = ("write-skew",)

CYCLES = ("G0", "G1c", "G-single", "G-nonadjacent", "G2-item")


def _closure(edges: Iterable[tuple[str, str]]) -> dict[str, frozenset[str]]:
    """Map each node of an acyclic graph to itself and all nodes that it leads to."""
    successors: dict[str, list[str]] = {}
    for start, end in edges:
        successors.setdefault(start, []).append(end)
    reached: dict[str, frozenset[str]] = {}
    for node in TopologicalSorter(successors).static_order():
        reached[node] = frozenset({node}).union(*[reached[end] for end in successors.get(node, ())])
    return reached


def _special_cases() -> Iterator[tuple[str, str]]:
    """Yield each anomaly with one of which it is a special case."""
    yield from ((case, general) for case, generals in _SPECIAL_CASE_OF.items() for general in generals)
    yield NO_PREFIX_ORDER, NON_PREFIX  # which has no variants
    for cycle in (*CYCLES, *NO_ORDER):
        yield from ((cycle, cycle + PROCESS), (cycle + PROCESS, cycle + REALTIME))
        for general in _SPECIAL_CASE_OF.get(cycle, ()):
            yield from ((cycle + PROCESS, general + PROCESS), (cycle + REALTIME, general + REALTIME))


#: Anomaly -> itself and all anomalies of which it is a special case.
_IMPLIED_ANOMALIES = {name: frozenset({name}) for names in _FORBIDS.values() for name in names}
_IMPLIED_ANOMALIES |= _closure(_special_cases())
#: Model -> itself and all models that it implies.
_IMPLIED_MODELS = _closure((model, weaker) for model, below in _WEAKER.items() for weaker in below)


@cache
def models() -> tuple[str, ...]:
    """Return all models, stronger ones first, and otherwise in alphabetical order."""
    rest, ordered = sorted(_IMPLIED_MODELS), []
    while rest:
        ordered.append(
            next(candidate for candidate in rest if not any(candidate in _WEAKER.get(other, ()) for other in rest))
        )
        rest.remove(ordered[-1])
    return tuple(ordered)


def canonical(model: str) -> str:
    """Resolve an alias of a model. Raises InputError for an unknown model."""
    name = model.lower().replace("_", "-").replace(" ", "-")
    name = name.lstrip(":")
    name = ALIASES.get(name, name)
    if name not in _IMPLIED_MODELS and name not in SINGLE_OBJECT:
        raise InputError(
            f"{model!r} is not a known consistency model; choose from "
            f"{', '.join((*models(), *SINGLE_OBJECT, *ALIASES))}"
        )
    return name


def implied(anomaly: str) -> frozenset[str]:
    """Return the anomaly and all anomalies of which it is a special case."""
    return _IMPLIED_ANOMALIES[anomaly]


def forbidden(consistency_models: Iterable[str], anomalies: Iterable[str] = ()) -> set[str]:
    """Return the anomalies that these models forbid, plus the named `anomalies` and their special cases.

    Raises InputError for an unknown model or anomaly.
    """
    general, exact = set[str](), set[str]()
    for anomaly in anomalies:
        name = _named(anomaly)
        (exact if name in _EXACT else general).update(OTHER_NAMES.get(name, (name,)))
    for model in consistency_models:
        name = canonical(model)
        # Reads show the version order, so view and conflict serializability are the same here.
        name = "serializable" if name == "view-serializable" else name
        for weaker in sorted(_IMPLIED_MODELS.get(name, ())):
            general.update(_FORBIDS.get(weaker, ()))
    return exact | {case for case, generals in _IMPLIED_ANOMALIES.items() if generals & general}


def _named(anomaly: str) -> str:
    """Return the canonical spelling of an anomaly. Raises InputError for an unknown one."""
    known: dict[str, str] = {name.lower(): name for name in (*_IMPLIED_ANOMALIES, *OTHER_NAMES)}
    name = known.get(anomaly.lower().lstrip(":").replace("_", "-"))
    if name is None:
        raise InputError(f"{anomaly!r} is not a known anomaly; choose from {', '.join(sorted(known.values()))}")
    return name


def impossible(anomalies: Iterable[str]) -> list[str]:
    """Return the models that these anomalies rule out, weaker ones first."""
    shown = set[str]().union(*[implied(anomaly) for anomaly in anomalies])
    direct = [model for model in models() if shown.intersection(_FORBIDS.get(model, ()))]
    return [model for model in reversed(models()) if _IMPLIED_MODELS[model].intersection(direct)]


def implying(model: str) -> list[str]:
    """Return the model and all models that imply it, weaker ones first."""
    return [weaker for weaker in reversed(models()) if model in _IMPLIED_MODELS[weaker]]


def weakest(consistency_models: Iterable[str]) -> list[str]:
    """Return the given models that imply none of the other given models."""
    named = set(consistency_models)
    return [model for model in models() if named & _IMPLIED_MODELS[model] == {model}]
