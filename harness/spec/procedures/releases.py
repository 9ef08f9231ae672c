"""The releases that the nodes of a procedure run."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from fencepost.harness.spec.as_released import exact_release
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.model.bugs.affected import numbers_of
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.bugs.released import flaws_of
from fencepost.model.configuration.cluster.precedence import ELR
from fencepost.model.configuration.features import FORMATTED_FROM, METADATA_VERSION, WITH_ELR, level_words
from fencepost.model.configuration.known import GROUP_PROTOCOLS, TRANSACTION_VERSION, version_of
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.configuration.releases import ELR_FEATURE, listed_release, named_release
from fencepost.model.kernel.composition import Composer
from fencepost.model.procedures.settings import BOOTSTRAP_SERVERS, NodeSettings
from fencepost.model.procedures.steps import RELEASE, Action

_OF_DYNAMIC_QUORUM = (Action.ADD_VOTER, Action.REMOVE_VOTER, Action.MOVE_CONTROLLER)


def other_release(release: str | None) -> str:
    """Return the release if it is one that is not simulated, or else ""."""
    return release if release and version_of(release) and listed_release(release) is None else ""


def with_patch_number(release: str | None) -> str | None:
    """Return a release such as "4.1" as "4.1.0", or None if it is not simulated."""
    listed = listed_release(release)
    return f"{listed.name}.{(*numbers_of(release), 0)[2]}" if release and listed else None


def release_of_node(spec: RunSpec, settings: NodeSettings) -> str:
    """Return the release of a node with this file, such as "4.1.1"."""
    assert spec.procedure is not None
    return settings[RELEASE] or spec.procedure.other_release or exact_release(spec)


def spec_on_release(spec: RunSpec, release: str) -> RunSpec:
    """Return the spec whose configuration a node of another release has. The cluster keeps its features."""
    if spec.mode != "kraft":
        return spec  # On 4.0 and later the node does not start.
    shared = config_of(spec).properties
    features = {name: shared[name] for name in (ELR, TRANSACTION_VERSION, GROUP_PROTOCOLS)}
    properties = {**spec.properties, **features}
    # Such a node exits as soon as it replays the feature.
    while lacked := named_release(release, "kraft").lacked(properties):
        del properties[lacked]
    return replace(spec, properties=properties).with_release(release)


def composer_of_node(spec: RunSpec, settings: NodeSettings) -> Composer | None:
    """Return the behaviour and the flaws of a node's release; None if all nodes keep the same release."""
    assert spec.procedure is not None
    if not spec.procedure.releases:
        return None
    release = settings[RELEASE] or exact_release(spec)
    own = [flaw.bug.bug_id for flaw in flaws_of(release, spec.mode)]
    return composer_with(spec.bugs, spec.mode, [flaw for flaw in spec.flaws or () if flaw in own], release)


def first_levels(spec: RunSpec, kafka: KafkaConfig) -> dict[str, int]:
    """Return the levels above 0 with which the cluster was formatted. kafka: the configuration of all nodes."""
    assert spec.procedure is not None
    release = named_release(exact_release(spec), spec.mode)
    level = spec.procedure.metadata_version or release.metadata_version
    levels = {name: own.default for name, own in release.features.items() if level >= FORMATTED_FROM[name]}
    levels[ELR_FEATURE] = int(kafka.eligible_leader_replicas_enable)
    levels[TRANSACTION_VERSION] = 2 if kafka.transaction_version == 2 else 0
    return {METADATA_VERSION: level} | {name: level for name, level in levels.items() if level}


def check_levels(spec: RunSpec, where: str) -> None:
    """Raise InputError if the procedure's changes of release and level cannot be simulated on its cluster."""
    procedure = spec.procedure
    assert procedure is not None
    if procedure.other_release and (procedure.follows_levels or procedure.releases):
        raise InputError(f"{where}: Kafka {procedure.other_release:.60} is not simulated; upgrade from 3.9 or later")
    if spec.mode != "kraft" and (procedure.metadata_version or any(step.feature for step in procedure.steps)):
        raise InputError(f'{where}: feature levels need the "mode" kraft, and this run has {spec.mode}')
    if not (level := procedure.metadata_version):
        return
    release, words = named_release(exact_release(spec), spec.mode), level_words(METADATA_VERSION, level)
    if level > release.metadata_version:
        raise InputError(f"{where}: Kafka {release.name} does not support {words}; name a later release")
    if level < WITH_ELR and config_of(spec).kafka.eligible_leader_replicas_enable:
        raise InputError(f"{where}: {words} has no eligible leader replicas; take {ELR} out")


def check_other_release(spec: RunSpec, files: Sequence[NodeSettings], where: str) -> None:
    """Raise InputError if the procedure uses something that the simulated release has, and the user's lacks."""
    assert spec.procedure is not None
    release = spec.procedure.other_release
    for feature, first in _used_features(spec, files):
        if (version_of(release) or first) < first:
            raise InputError(
                f"{where}: Kafka {release:.60} has no {feature}; that needs {first[0]}.{first[1]} or later"
            )


def _used_features(spec: RunSpec, files: Sequence[NodeSettings]) -> Iterator[tuple[str, tuple[int, int]]]:
    """Yield each feature of the run, with the first release that has it."""
    assert spec.procedure is not None
    kafka, steps = config_of(spec).kafka, spec.procedure.steps
    if spec.mode == "migration":
        yield "migration to KRaft", (3, 4)
    if spec.mode == "kraft":
        yield "KRaft mode", (2, 8)
    if spec.mode == "kraft" and kafka.log_directories > 1:
        yield "KRaft mode with several log directories", (3, 7)
    if kafka.remote_storage_enable:
        yield "tiered storage", (3, 6)
    changes_voters = any(step.action in _OF_DYNAMIC_QUORUM or step.initial_voters for step in steps)
    if kafka.quorum_dynamic or changes_voters or any(file[BOOTSTRAP_SERVERS] for file in files):
        yield "dynamic quorum", (3, 9)
