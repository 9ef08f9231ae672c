"""Derives an upgrade from a changed image, `version` or `metadataVersion`."""

from dataclasses import dataclass, field, replace

from fencepost.harness.options.cluster_files.described.description import Description, Platform
from fencepost.harness.options.cluster_files.described.images import image_of, release_in
from fencepost.harness.options.cluster_files.manifests.kubernetes import kind_of
from fencepost.harness.options.formats.yaml_tree import text_at
from fencepost.harness.spec.procedures.releases import with_patch_number
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.planned.checks import STRIMZI, operator_of
from fencepost.harness.tools.advice.planned.nodes import Nodes
from fencepost.harness.tools.advice.planned.roll import Move
from fencepost.harness.tools.advice.planned.statements import Statement, statements_of, uses_of
from fencepost.model.configuration.features import (
    LEVEL_NAMES,
    LOWEST_SIMULATED,
    METADATA_VERSION,
    changes_format,
    metadata_level,
    settings_at,
)
from fencepost.model.configuration.known import version_of
from fencepost.model.configuration.releases import listed_release
from fencepost.model.procedures.steps import RELEASE, Action, NodeRole, ProcedureStep


@dataclass(slots=True)
class Upgrade:
    """The change of release and of metadata.version that the planned files ask for. By default there is none.

    release: today's oldest, if the nodes' releases differ or change, and all can be simulated.
    levels: today's metadata.version and the planned one, if they matter and can be simulated.
    derived: the statements of the files that it accounts for.
    untested: what changes, and cannot be simulated.
    refusal: why the operator does not apply the planned files.
    open_return: why a rollback is not known to work, even if it does in the simulation.
    """

    release: str | None = None
    levels: tuple[int, int] | None = None
    derived: set[Statement] = field(default_factory=set)
    untested: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    refusal: str | None = None
    open_return: str | None = None

    def nodes_on_releases(self, old: Nodes, new: Nodes) -> tuple[Nodes, Nodes]:
        """Return today's nodes and the planned ones, each with its release."""
        if self.release is None:
            return old, new
        return _on_releases(old), _on_releases(new)

    def today_of(self, spec: RunSpec) -> RunSpec:
        """Return the spec on today's release and level."""
        spec = spec.with_release(self.release)
        if self.levels is None:
            return spec
        assert spec.procedure is not None
        procedure = replace(spec.procedure, metadata_version=self.levels[0])
        return replace(spec, procedure=procedure, properties=settings_at(self.levels[0]) | spec.properties)

    def around(self, moves: list[Move]) -> list[Move]:
        """Return the moves with the change of level, which Strimzi makes after the roll."""
        if self.levels is None or self.levels[0] == self.levels[1]:
            return moves
        up = ProcedureStep(Action.UPGRADE_FEATURE, feature=METADATA_VERSION, level=max(self.levels))
        down = ProcedureStep(Action.DOWNGRADE_FEATURE, feature=METADATA_VERSION, level=min(self.levels))
        return [*moves, Move([up], [down]) if up.level == self.levels[1] else Move([down], [up])]


def _on_releases(nodes: Nodes) -> Nodes:
    return {
        name: replace(node, settings={**node.settings, RELEASE: exact})
        if (exact := with_patch_number(node.release))
        else node
        for name, node in nodes.items()
    }


def upgrade_of(today: Description, planned: Description, nodes: tuple[Nodes, Nodes], mode: str) -> Upgrade:
    """Compare each node's release, and the levels of the files. nodes: today's and the planned ones."""
    upgrade, is_strimzi = Upgrade(), operator_of(today) == STRIMZI
    old, new = (
        {name: node.release for name, node in own.items() if node.role is not NodeRole.ZOOKEEPER} for own in nodes
    )
    pairs = ((old.get(name, today.release), own) for name, own in new.items() if name in old or own not in old.values())
    changes = [(before, after) for before, after in dict.fromkeys(pairs) if before != after]
    releases = {*old.values(), *new.values()}
    is_simulated = all((listed := listed_release(release)) and mode in listed.modes for release in releases)
    # Only Strimzi's files show the level, on which a downgrade depends.
    is_downgrade = any((version_of(after) or ()) < (version_of(before) or ()) for before, after in changes)
    if is_simulated and len(releases) > 1 and (is_strimzi or not is_downgrade):
        upgrade.release = with_patch_number(today.release)
        upgrade.derived = {statement for change in changes for statement in _of_release(today, planned, change)}
    else:
        upgrade.untested += [
            f"the release from {before or 'unknown'} to {after or 'unknown'}" for before, after in changes
        ]
    if mode != "kraft":
        return upgrade
    if is_strimzi:
        image = _of_kafka(planned, "spec", "kafka", "image")
        if upgrade.release and image and image_of(image).release != planned.release:
            upgrade.untested.append("version beside an image that does not name that release")
        _add_strimzis_levels(upgrade, today, planned, is_simulated)
    elif upgrade.release and changes and today.platform is Platform.COMPOSE:
        upgrade.notes.append(f"Compose leaves {METADATA_VERSION} as it is; raise it with kafka-features later")
    elif upgrade.release and changes:
        upgrade.open_return = f"the files do not show whether the deployment raises {METADATA_VERSION} after the roll"
    return upgrade


def _of_release(today: Description, planned: Description, releases: tuple[str | None, str | None]) -> set[Statement]:
    """Return the pairs of statements that differ only in naming today's release and the planned one."""
    old, new = (
        {
            (statement.path, image): statement
            for statement in statements_of(files)
            if (image := _without_release(_in_use(statement, files), release)) is not None
        }
        for files, release in zip((today, planned), releases, strict=True)
    )
    return {own[key] for key in old.keys() & new.keys() for own in (old, new)}


def _in_use(statement: Statement, files: Description) -> Statement:
    """Return the image that a variable of Compose completes, if that is its only use; or else the statement."""
    uses = uses_of(statement, files)
    return (
        uses[0] if len({use.value for use in uses}) == 1 and all(use.path[-1] == "image" for use in uses) else statement
    )


def _without_release(statement: Statement, release: str | None) -> str | None:
    """Return the name of the image if the statement names this release; "" if it has only the release."""
    key, image = statement.path[-1], image_of(statement.value)
    if image.release == release:
        return f"{image.owner}/{image.name}"
    if key == "imageTag":
        return "" if image_of(f"cp-kafka:{statement.value}").release == release else None
    return "" if key in ("version", "tag") and release_in(statement.value) == release else None


def _add_strimzis_levels(upgrade: Upgrade, today: Description, planned: Description, is_simulated: bool) -> None:
    """Without metadataVersion, Strimzi raises the level to that of its release when all pods have restarted."""
    stated = [_of_kafka(files, "spec", "kafka", "metadataVersion") for files in (today, planned)]
    old = metadata_level(_of_kafka(today, "status", "kafkaMetadataVersion") or stated[0] or today.release or "")
    new = metadata_level(stated[1] or planned.release or "")
    if stated[0] == stated[1] and today.release == planned.release:
        if is_simulated and old and LOWEST_SIMULATED <= old < (metadata_level(today.release or "") or 0):
            upgrade.levels = old, old
        return
    if old is None or new is None:
        upgrade.untested.append("metadataVersion")
        return
    if today.release != planned.release and old > (metadata_level(planned.release or "") or old):
        upgrade.refusal = (  # KRaftVersionChangeCreator.metadataVersionAtDowngrade
            f"Strimzi refuses version {planned.release} while {METADATA_VERSION} is {LEVEL_NAMES[old]}, and restarts "
            "nothing; lower metadataVersion in an earlier change"
        )
    if stated[1] is None and new > old:
        upgrade.notes.append(f"without metadataVersion, Strimzi raises {METADATA_VERSION} itself after the roll")
    if is_simulated and min(old, new) >= LOWEST_SIMULATED:
        upgrade.levels = old, new
        statements = statements_of(today) | statements_of(planned)
        upgrade.derived |= {
            statement for statement in statements if statement.path[2:] == ("spec", "kafka", "metadataVersion")
        }
    elif old != new:
        for_good = " (which cannot be undone)" if changes_format(old, new) else ""
        upgrade.untested.append(f"{METADATA_VERSION} from {LEVEL_NAMES[old]} to {LEVEL_NAMES[new]}{for_good}")


def _of_kafka(description: Description, *keys: str) -> str | None:
    kafka = next((resource for resource in description.resources if kind_of(resource) == "kafka"), None)
    return text_at(kafka, *keys)
