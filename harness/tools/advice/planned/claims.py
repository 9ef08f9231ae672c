"""The checks of a rehearsal's files, as claims that are concluded together with those of its runs."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from fencepost.checkers.core.claims import Claim, ClaimKind, Claims
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.options.cluster_files.described.description import Description
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.spec.procedures.releases import other_release
from fencepost.harness.tools.advice.planned.nodes import host_of
from fencepost.model.configuration.known import version_of
from fencepost.model.configuration.releases import nearest_release

UNKNOWN_ROLL = "Amazon MSK rolls its brokers itself, and Fencepost does not know its steps"


class FileCheck(NamedTuple):
    """What a check has found, in sentences. An obstacle violates its claim, and a doubt leaves it open.

    compared: the number of nodes or steps that it has looked at.
    """

    kind: ClaimKind
    compared: int
    obstacles: Sequence[str] = ()
    doubts: Sequence[str] = ()
    notes: Sequence[str] = ()


def conclusion_of(checks: Iterable[FileCheck], of_runs: Iterable[Claim] = ()) -> Conclusion:
    """Return the verdict on the files and the runs together."""
    claims = Claims()
    for check in checks:
        gaps = [Gap(GapKind.NOT_CHECKED, doubt) for doubt in check.doubts]
        claims.add([Claim(check.kind, confirmed=check.compared, refuted=len(check.obstacles), gaps=gaps)])
    claims.add(of_runs)
    return Conclusion.of(list(claims.values()))


def obstacles_of(checks: Iterable[FileCheck]) -> list[str]:
    """Return each obstacle once."""
    return list(dict.fromkeys(obstacle for check in checks for obstacle in check.obstacles))


def nodes_by_release(description: Description) -> dict[str | None, list[str]]:
    """Return the names of the nodes on each release. None stands for one that the files do not state."""
    nodes: dict[str | None, list[str]] = {}
    for source in dict(description.nodes):
        nodes.setdefault(description.release_of(source), []).append(host_of(source))
    return nodes or {description.release: []}


def release_check(description: Description, assumed: str, obstacles: Iterable[str]) -> FileCheck:
    """Return the claim about each node's release, with a note on each that is assumed or not simulated."""
    by_release, notes = nodes_by_release(description), []
    for release, names in by_release.items():
        whose = f" for {some(names)}" if len(by_release) > 1 else ""
        if release is None:
            notes.append(f"Kafka {assumed} is assumed{whose}; see --kafka-version")
        elif other_release(release):
            nearest = nearest_release(version_of(release) or (0, 0), {}).name
            notes.append(f"Kafka {release} is assumed to behave as {nearest}{whose}")
    found = list(obstacles)
    return FileCheck(ClaimKind.RELEASE, len(description.nodes) or 1, found, notes=() if found else notes)
