"""What each engine can do, as data. Code outside of `engines/` reads `RunSpec.abilities`, and not the engine."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache

from fencepost.harness.spec.features import ONLY_IN_MODEL, Feature
from fencepost.harness.spec.virtual_points import has_counterpart
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.modes import Mode
from fencepost.nemesis.core.cluster import supports_mode
from fencepost.nemesis.core.events import MESSAGES, SENT
from fencepost.nemesis.core.failpoints import POINTS
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.store import STORE_KINDS

#: The reason for a fault that the cluster's mode does not have.
OF_OTHER_MODE = "the cluster runs in another mode"
#: The operator of an upgrade restarts the nodes with which the cluster begins.
NOT_IN_UPGRADES = kinds_with(Trait.CHANGES_VOTERS | Trait.CHANGES_BROKERS)
#: Servers in real time do not get these.
_WITH_KAFKA = ("hold-message", "reset-at-message", "add-partition", "move-controller", "expire-session", *STORE_KINDS)
#: Each needs a new log directory, whose format depends on the stage of its node.
_NOT_IN_MIGRATION = ("add-broker", "wiped-disk", "log-directory-failure")


@dataclass(frozen=True, kw_only=True, slots=True)
class Abilities:
    """The faults, operations, evidence and cost of one engine, for one mode.

    name, option: the engine in results, and what chooses it on the command line.

    lacked_kinds, lacked_points: the faults that it cannot inject, and the points for which none can wait.
    lacked_features: what its seeds cannot choose.
    keeps_nodes_down: a generated fault may remain after the others have ended.
    has_java_clients: operations may have sizes and compression, but only the fields that Java's clients obey.
    has_real_servers: each node takes all of its own settings, within Kafka's ranges, and has every flaw of its release.

    sees_memory: it knows the state of a node that no message or file shows, and can trace a replay step by step.
    stops_early: the checkers follow the run, so it can end at a violation.
    has_repairs: an extra run can switch a known flaw off.

    is_costly: a run takes seconds, in a JVM. So fewer extra runs are made, and they show their progress.
    shrink_budget_us: the default time for shrinking one failure.
    """

    name: str
    option: str
    lacked_kinds: tuple[str, ...]
    lacked_points: tuple[str, ...]
    lacked_features: tuple[Feature, ...]
    keeps_nodes_down: bool
    has_java_clients: bool
    has_real_servers: bool
    sees_memory: bool
    stops_early: bool
    has_repairs: bool
    is_costly: bool
    shrink_budget_us: int


OF_MODEL = Abilities(
    name="model",
    option="",
    lacked_kinds=kinds_with(Trait.MEETS_ACCESSES),
    lacked_points=(),
    lacked_features=(),
    keeps_nodes_down=True,
    has_java_clients=False,
    has_real_servers=False,
    sees_memory=True,
    stops_early=True,
    has_repairs=True,
    is_costly=False,
    shrink_budget_us=60_000_000,
)


@cache
def of_whole_kafka(mode: Mode, has_share_groups: bool, is_upgrade: bool) -> Abilities:
    """Return the abilities of whole Kafka. The operator of an upgrade would wait for ever for a node that is gone."""
    return Abilities(
        name="whole Kafka",
        option=" --real-kafka",
        lacked_kinds=(*unsupported_in(mode), *(NOT_IN_UPGRADES if is_upgrade else ())),
        lacked_points=(
            *(name for name in POINTS if not has_counterpart(name)),
            *(name for name in MESSAGES[mode] if not has_counterpart(SENT + name)),
        ),
        lacked_features=(
            *ONLY_IN_MODEL,
            *((Feature.VOTER_CHANGES, Feature.BROKER_REMOVALS, Feature.TIERED_STORAGE) if is_upgrade else ()),
            *(() if has_share_groups else (Feature.SHARE_GROUPS,)),
        ),
        keeps_nodes_down=not is_upgrade,
        has_java_clients=True,
        has_real_servers=True,
        sees_memory=False,
        stops_early=False,
        has_repairs=False,
        is_costly=True,
        shrink_budget_us=600_000_000,
    )


@cache
def unsupported_in(mode: Mode) -> Mapping[str, str]:
    """Return the kinds of fault that a cluster in virtual time does not get, each with the reason."""
    modelled = (kind for kind in kinds_with(Trait.SIMULATION_ONLY) if kind not in _WITH_KAFKA)
    return {
        **dict.fromkeys(modelled, "only the simulation can inject this fault"),
        **dict.fromkeys(_NOT_IN_MIGRATION if mode == "migration" else (), "in a migration, only the model has it"),
        **{name: OF_OTHER_MODE for name, kind in KINDS.items() if not supports_mode(kind.modes, mode)},
    }
