"""Names the settings that a run has only because one of its faults cannot exist without them."""

from collections.abc import Iterable

from fencepost.harness.spec.configuration import config_of, with_required_quorum
from fencepost.harness.spec.contents import fault_kinds, features_in, uses_tiered_topics
from fencepost.harness.spec.features import Feature
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.model.configuration.known import DYNAMIC_QUORUM
from fencepost.nemesis.generators.selection import ALL
from fencepost.nemesis.kinds.store import STORE_KINDS


def implied_settings(spec: RunSpec) -> list[str]:
    """Return a note for each such setting. One that the user or the seed has chosen has a source, and gets none."""
    notes = []
    if DYNAMIC_QUORUM not in spec.sources and config_of(with_required_quorum(spec)).kafka.quorum_dynamic:
        notes += dynamic_quorum_notes(fault_kinds(spec))
    entries = spec.draw_from.split(",")
    # A seed that chooses tiered topics adds the faults of their store to `all`.
    is_of_seed = ALL in entries and not spec.draws_cluster and Feature.TIERED_STORAGE in features_in(spec)
    if uses_tiered_topics(spec) and not spec.workload_kind and not is_of_seed:
        named = [kind for kind in entries if kind in STORE_KINDS]
        notes += [f"the topics are tiered (KIP-405), because the fault {kind} needs that" for kind in named[:1]]
    return notes


def dynamic_quorum_notes(kinds: Iterable[str]) -> list[str]:
    """Return a note if one of these kinds of fault makes the quorum dynamic."""
    changing = [kind for kind in kinds if has_trait(kind, Trait.CHANGES_VOTERS)]
    return [f"the quorum is dynamic (KIP-853), because the fault {kind} needs that" for kind in changing[:1]]
