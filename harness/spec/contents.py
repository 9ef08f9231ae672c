"""What a run has, or will have once its seed has generated the parts that the spec leaves open."""

from collections.abc import Sequence

from fencepost.harness.java.kafka_code.choice import Part
from fencepost.harness.spec.features import Feature, features_of
from fencepost.harness.spec.operations.kinds import OF_SHARE_GROUPS, TRANSACTIONAL
from fencepost.harness.spec.run_spec import SHARE, TIERED, TRANSACTIONS, RunSpec, names_own_workload
from fencepost.histories.header import Header
from fencepost.histories.tiered_storage import TIERED_TOPIC, is_on
from fencepost.model.bugs.catalogue import consumer_config_with
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.registry import SINGLE_SEED
from fencepost.nemesis.generators.role_episodes import ROLE_SEEDS
from fencepost.nemesis.generators.selection import ALL, use_of
from fencepost.nemesis.generators.themes import LEAST_NODES, PERIOD, Theme, is_selected, theme_of
from fencepost.nemesis.kinds.store import STORE_KINDS


def features_in(spec: RunSpec) -> list[Feature]:
    """Return the features of the spec's seed that its engine has. They apply if the seed chooses the cluster."""
    lacked = spec.abilities.lacked_features
    return [feature for feature in features_of(spec.mode, spec.seed) if feature not in lacked]


def theme_in(spec: RunSpec) -> Theme | None:
    """Return the theme of the spec's seed, if it generates the faults and the workload, and the cluster allows that."""
    is_generated = spec.faults is None and spec.workload is None and spec.procedure is None
    theme = theme_of(spec.seed) if is_generated and (spec.draws_cluster or spec.keeps_theme) else None
    if theme is None or spec.shape.brokers < LEAST_NODES:
        return None
    if theme == Theme.CONTROLLER and spec.mode == "kraft" and spec.shape.controllers < LEAST_NODES:
        return None
    return theme if is_selected(theme, spec.draw_from, spec.mode) else None


def has_role_episodes(spec: RunSpec) -> bool:
    """Return whether the seed begins with role episodes. They take risks that the user's own cluster may not have."""
    is_generated = spec.faults is None and spec.workload is None and spec.procedure is None and spec.draws_cluster
    is_default = ALL in spec.draw_from.split(",") and not names_own_workload(spec)
    return is_generated and is_default and spec.mode != "migration" and spec.seed % PERIOD in ROLE_SEEDS


def uses_transactions(spec: RunSpec) -> bool:
    """Return whether the spec's workload has transactions, or will have them when it is generated."""
    if spec.workload is not None:
        return any(operation.f in TRANSACTIONAL for operation in spec.operations)
    if spec.workload_kind not in ("", SHARE, TIERED):
        return spec.workload_kind == TRANSACTIONS
    if spec.producer_properties.get("transactional.id"):
        return True
    # Nobody has asked for transactions, so the seed decides. The consumers before Kafka 0.9 cannot have any.
    is_chosen = spec.draws_cluster and Feature.TRANSACTIONS in features_in(spec)
    if not spec.draws_cluster and theme_in(spec) == Theme.PRODUCER:
        # The user's own files and producers need not be fit for transactions.
        is_chosen = spec.profile == "campaign" and not spec.producer_properties and not spec.workload_kind
    return is_chosen and not consumer_config_with(spec.bugs, spec.mode, spec.consumer_config)


def has_kafkas_coordinator(spec: RunSpec) -> bool:
    """Return whether Kafka's own classes coordinate the groups."""
    return spec.kafka_code is not None and Part.COORDINATOR in spec.kafka_code.parts


def uses_share_groups(spec: RunSpec) -> bool:
    """Return whether the spec's workload has share groups, or will have them when it is generated."""
    if spec.workload is not None:
        return any(operation.f in OF_SHARE_GROUPS for operation in spec.operations)
    if spec.workload_kind:
        return spec.workload_kind == SHARE
    is_chosen = spec.draws_cluster and Feature.SHARE_GROUPS in features_in(spec)
    if has_kafkas_coordinator(spec):
        return False
    return is_chosen and (spec.release is None or spec.release.has_share_groups)


def uses_tiered_topics(spec: RunSpec) -> bool:
    """Return whether the spec's workload makes topics tiered, or will when it is generated."""
    if spec.workload is not None:
        return any(
            operation.name == TIERED_TOPIC or is_on(operation.configs.get(TIERED_TOPIC))
            for operation in spec.operations
        )
    if spec.workload_kind:
        return spec.workload_kind == TIERED
    if spec.mode == "kraft" and any(kind in STORE_KINDS for kind in spec.draw_from.split(",")):
        return True
    return spec.draws_cluster and Feature.TIERED_STORAGE in features_in(spec)


def varies_clients(seed: int) -> bool:
    """Return whether the seed may choose a way to rebalance.

    One seed in five may not: it is reserved for repeating a single hand-written sequence of faults.
    """
    return use_of(seed) != SINGLE_SEED


def fault_kinds(spec: RunSpec) -> list[str]:
    """Return the kinds of the spec's faults, or the entries of `--faults` if the faults are yet to be generated."""
    names = spec.draw_from.split(",") if spec.faults is None else [fault.kind for fault in spec.schedule]
    return list(dict.fromkeys(map(str.strip, names)))


def forced_in_header(faults: Sequence[Fault]) -> Header:
    """Return the header fields that tell the checkers which faults had to happen, and which may destroy data."""
    return Header(
        asked=sorted({fault.kind for fault in faults if fault.asked}),
        beyond=sorted({fault.kind for fault in faults if fault.beyond}),
        scheduled_faults=len(faults),
        until_points=[
            (position, fault.until.point)
            for position, fault in enumerate(faults)
            if fault.until and not fault.is_generated
        ],
        requested_faults=[position for position, fault in enumerate(faults) if fault.is_required],
    )
