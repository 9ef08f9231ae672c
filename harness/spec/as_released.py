"""The two models of a release of Kafka: as released, with its known flaws, and repaired, with a fix for each."""

from dataclasses import dataclass, replace

from fencepost.harness.java.kafka_code.choice import part_words
from fencepost.harness.spec.generated_cluster import release_of
from fencepost.harness.spec.run_spec import SHARE, RunSpec, real_releases
from fencepost.histories.errors import InputError
from fencepost.histories.text.plurals import count
from fencepost.model.bugs.affected import Evidence, unknown_release_note
from fencepost.model.bugs.released import flaws_of


def exact_release(spec: RunSpec) -> str:
    """Return the release with its patch number, such as "4.3.0". If seeds choose between two, it is the older."""
    return f"{release_of(replace(spec, draws_cluster=False))}.{spec.kafka_patch}"


def unknown_releases(spec: RunSpec) -> list[str]:
    """Return a note on each release of the spec that the catalogue does not know."""
    releases = real_releases(spec) or ([exact_release(spec)] if spec.release else [])
    return list(filter(None, map(unknown_release_note, releases)))


def as_released(spec: RunSpec, doubts_model: bool = False) -> RunSpec:
    """Return the spec with all flaws of its release switched on. No setting changes.

    doubts_model: a failure is UNKNOWN if it needs a flaw that only the model shows.
    Raises InputError if the workload needs a later release than the default one.
    """
    if spec.release is None and spec.workload_kind == SHARE:
        raise InputError("--as-released: share groups need Kafka 4.1 or later; name the release with --kafka-version")
    # In an upgrade, each node takes those of its own release.
    releases = [exact_release(replace(spec, flaws=())), *(spec.procedure.releases if spec.procedure else ())]
    found = {flaw.bug.bug_id: flaw for release in releases for flaw in flaws_of(release, spec.mode)}
    flaws = [flaw for flaw in found.values() if flaw.is_repaired and flaw.is_simulated]
    doubted = [flaw.bug.bug_id for flaw in flaws if doubts_model and flaw.affected.evidence is Evidence.MODEL]
    return replace(spec, flaws=tuple(flaw.bug.bug_id for flaw in flaws), doubted_flaws=tuple(doubted))


def repaired(spec: RunSpec) -> RunSpec:
    """Return the spec with the model's fixes for all flaws."""
    return replace(spec, flaws=None, doubted_flaws=())


@dataclass(frozen=True, slots=True)
class ReleaseModel:
    """Which model of a release a run has tested. The field names are those of `judged.model` in the JSON output.

    flaws: how many were switched on.
    missing_fixes: how many fixes the run had, and the release lacks.
    controller: the build of Kafka whose classes made the controller's decisions, if any.
    coordinator, raft: likewise for the group coordinator and for Raft.
    """

    release: str
    is_as_released: bool
    flaws: int
    missing_fixes: int
    controller: str | None = None
    coordinator: str | None = None
    raft: str | None = None

    def words(self, option: str = "--as-released") -> str:
        """Describe the tested model in one line. option: how the user gets the other model."""
        if build := self.coordinator or self.raft:
            builds = {"controller": self.controller, "coordinator": self.coordinator, "raft": self.raft}
            return (
                f"the classes of {build} are the {part_words(part for part in builds if builds[part])}; "
                f"the rest is simulated, {'as released' if self.is_as_released else 'repaired'}"
            ) + ("; generated workloads leave out share groups" if self.coordinator else "")
        if self.controller is not None:
            return (
                f"the classes of {self.controller} decide on brokers, partitions, topics and settings; the rest of the "
                f"controller, Raft and brokers are simulated, {'as released' if self.is_as_released else 'repaired'}"
            )
        if not self.is_as_released:
            return f"a repaired model, with {self.missing_fixes} fixes that Kafka {self.release} lacks (see {option})"
        others = f" (and {self.missing_fixes} not simulated)" if self.missing_fixes else ""
        return f"Kafka {self.release} as released: {count(self.flaws, 'flaw')}{others}"


def model_of(spec: RunSpec, release: str | None = None) -> ReleaseModel:
    """Return the model that a spec tests. release: the user's, if the spec has only the nearest one."""
    release, switched_on = release or exact_release(spec), (*spec.bugs, *(spec.flaws or ()))
    fixes = sum(flaw.is_repaired and flaw.bug.bug_id not in switched_on for flaw in flaws_of(release, spec.mode))
    builds = {str(part): code.build.words for part in code.parts} if (code := spec.kafka_code) else {}
    return ReleaseModel(release, spec.flaws is not None, len(spec.flaws or ()), fixes, **builds)
