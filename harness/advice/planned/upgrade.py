"""Derives an upgrade from a changed image, `version` or `metadataVersion`."""

from dataclasses import dataclass, field, replace

from fencepost.harness.advice.planned.checks import STRIMZI, operator_of
from fencepost.harness.advice.planned.nodes import Nodes
from fencepost.harness.advice.planned.roll import Move
from fencepost.harness.advice.planned.statements import Statement, statements_of
from fencepost.harness.cluster_files.described.description import Description, Platform
from fencepost.harness.cluster_files.described.images import image_of, release_in
from fencepost.harness.cluster_files.manifests.kubernetes import kind_of
from fencepost.harness.formats.yaml_tree import text_at
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.model.bugs.affected import numbers_of
from fencepost.model.configuration.features import (
    LEVEL_NAMES,
    LOWEST_SIMULATED,
    METADATA_VERSION,
    changes_format,
    metadata_level,
    settings_at,
)
from fencepost.model.configuration.releases import listed_release
from fencepost.model.procedures.steps import RELEASE, Action, Role, Step

_FORMATS = "the formats of records and requests are not simulated; test them with `fencepost real kafka --upgrade-to`"


@dataclass(slots=True)
class Upgrade:
    """The change of release and of metadata.version that the planned files ask for. By default there is none.

    releases: today's and the planned one, if they differ and can be simulated.
    levels: today's metadata.version and the planned one, if they matter and can be simulated.
    derived: the statements of the files that it accounts for.
    untested: what changes, and cannot be simulated.
    open_return: why a rollback is not known to work, even if it does in the simulation.
    """

    releases: tuple[str, str] | None = None
    levels: tuple[int, int] | None = None
    derived: set[Statement] = field(default_factory=set)
    untested: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    open_return: str | None = None

    def nodes_on_releases(self, old: Nodes, new: Nodes) -> tuple[Nodes, Nodes]:
        """Return today's nodes and the planned ones, each with its release."""
        if self.releases is None:
            return old, new
        return _on_release(old, self.releases[0]), _on_release(new, self.releases[1])

    def today_of(self, spec: RunSpec) -> RunSpec:
        """Return the spec on today's release and level."""
        spec = spec.with_release(self.releases and self.releases[0])
        if self.levels is None:
            return spec
        assert spec.procedure is not None
        procedure = replace(spec.procedure, metadata_version=self.levels[0])
        return replace(spec, procedure=procedure, properties=settings_at(self.levels[0]) | spec.properties)

    def around(self, moves: list[Move]) -> list[Move]:
        """Return the moves with the change of level: a lower one before the roll, a higher one after it."""
        if self.levels is None or self.levels[0] == self.levels[1]:
            return moves
        up = Step(Action.UPGRADE_FEATURE, feature=METADATA_VERSION, level=max(self.levels))
        down = Step(Action.DOWNGRADE_FEATURE, feature=METADATA_VERSION, level=min(self.levels))
        return [*moves, Move([up], [down])] if up.level == self.levels[1] else [Move([down], [up]), *moves]


def _on_release(nodes: Nodes, release: str) -> Nodes:
    return {
        name: node if node.role is Role.ZOOKEEPER else replace(node, settings={**node.settings, RELEASE: release})
        for name, node in nodes.items()
    }


def upgrade_of(today: Description, planned: Description, mode: str) -> Upgrade:
    """Compare the releases and the levels of the files."""
    upgrade, is_strimzi = Upgrade(), operator_of(today) == STRIMZI
    old, new = (_simulated(files.release, mode) for files in (today, planned))
    if planned.release != today.release:
        # Only Strimzi's files show the level, on which a downgrade depends.
        if old and new and (is_strimzi or numbers_of(old)[:2] <= numbers_of(new)[:2]):
            upgrade.releases, upgrade.derived = (old, new), _of_release(today, planned)
            upgrade.notes.append(_FORMATS)
        else:
            upgrade.untested.append(f"the release from {today.release or 'unknown'} to {planned.release or 'unknown'}")
    if mode != "kraft":
        return upgrade
    if is_strimzi:
        image = _of_kafka(planned, "spec", "kafka", "image")
        if upgrade.releases and image and image_of(image).release != planned.release:
            upgrade.untested.append("version beside an image that does not name that release")
        _add_strimzis_levels(upgrade, today, planned, is_simulated=bool(old and new))
    elif upgrade.releases and today.platform is Platform.COMPOSE:
        upgrade.notes.append(f"Compose leaves {METADATA_VERSION} as it is; raise it with kafka-features later")
    elif upgrade.releases:
        upgrade.open_return = f"the files do not show whether the deployment raises {METADATA_VERSION} after the roll"
    return upgrade


def _simulated(release: str | None, mode: str) -> str | None:
    """Return the release with its patch number, if it can be simulated in this mode."""
    listed = listed_release(release)
    if release is None or listed is None or mode not in listed.modes:
        return None
    return f"{listed.name}.{(*numbers_of(release), 0)[2]}"


def _of_release(today: Description, planned: Description) -> set[Statement]:
    """Return the pairs of statements that differ only in naming today's release and the planned one."""
    old, new = (
        {
            (statement.path, image): statement
            for statement in statements_of(files)
            if (image := _without_release(statement, files.release)) is not None
        }
        for files in (today, planned)
    )
    return {own[key] for key in old.keys() & new.keys() for own in (old, new)}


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
    if stated[0] == stated[1] and today.release == planned.release:
        return
    old = metadata_level(_of_kafka(today, "status", "kafkaMetadataVersion") or stated[0] or today.release or "")
    new = metadata_level(stated[1] or planned.release or "")
    if old is None or new is None:
        upgrade.untested.append("metadataVersion")
        return
    if stated[1] is None and new > old:
        upgrade.notes.append(f"without metadataVersion, Strimzi raises {METADATA_VERSION} itself after the roll")
    if is_simulated and min(old, new) >= LOWEST_SIMULATED:
        upgrade.levels = old, new
        statements = statements_of(today) | statements_of(planned)
        upgrade.derived |= {one for one in statements if one.path[2:] == ("spec", "kafka", "metadataVersion")}
    elif old != new:
        for_good = " (which cannot be undone)" if changes_format(old, new) else ""
        upgrade.untested.append(f"{METADATA_VERSION} from {LEVEL_NAMES[old]} to {LEVEL_NAMES[new]}{for_good}")


def _of_kafka(description: Description, *keys: str) -> str | None:
    kafka = next((resource for resource in description.resources if kind_of(resource) == "kafka"), None)
    return text_at(kafka, *keys)
