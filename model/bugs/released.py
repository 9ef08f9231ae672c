"""The flaws of one release of Kafka: the entries of the catalogue that its servers have."""

from typing import NamedTuple, TypedDict

from fencepost.histories.modes import Mode
from fencepost.model.bugs.affected import Affected, Evidence, Product
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.bugs.registry import KnownBug


class FlawData(TypedDict):
    """A flaw of a release, as `--json` prints it."""

    id: str
    harm: str
    evidence: str
    assumed: bool
    fixed_in: str | None
    workaround: str | None
    needs: str | None
    simulated: bool
    summary: str


class Flaw(NamedTuple):
    """An entry of the catalogue, as it concerns one release of Kafka in one mode."""

    bug: KnownBug
    release: str
    mode: Mode

    @property
    def affected(self) -> Affected:
        """The releases that have it in this mode. A migration has the flaws of both modes."""
        own, on_zookeeper = self.bug.releases, self.bug.on_zookeeper
        is_own = self.mode == "kraft" or (self.mode == "migration" and own.includes(self.release))
        return own if on_zookeeper is None or is_own else on_zookeeper

    @property
    def is_repaired(self) -> bool:
        """Whether the repaired model has a fix for it."""
        return not self.affected.is_always_on

    @property
    def is_simulated(self) -> bool:
        """Whether a run as released has it."""
        return self.affected.is_always_on or bool(self.bug.patches)

    @property
    def hits_defaults(self) -> bool:
        """Whether it can hit a replicated cluster whose settings are the release's defaults."""
        return self.bug.condition.is_default_in(self.release) and not self.bug.feature

    @property
    def evidence(self) -> str:
        """How it is known, and whether it is only assumed for this release."""
        is_assumed = self.affected.is_assumed(self.release)
        return self.affected.evidence_words() + (f", assumed for {self.release}" if is_assumed else "")

    @property
    def remedy(self) -> str:
        """The release that has fixed it, or else its workaround."""
        if fix := self.affected.next_fix(self.release):
            return f"fixed in {fix}"
        if self.bug.workaround:
            return f"workaround: {self.bug.workaround}"
        return "its fix is not released" if self.affected.merged else "no known fix or workaround"

    def words(self) -> str:
        """Return what goes wrong, its evidence and its remedy. It leaves out the harm, which a run need not show."""
        return f"{self.bug.summary}. Evidence: {self.evidence}; {self.remedy}"

    def to_data(self) -> FlawData:
        """Return it as `--json` prints it."""
        return {
            "id": self.bug.bug_id,
            "harm": self.bug.harm_words,
            "evidence": str(self.affected.evidence),
            "assumed": self.affected.is_assumed(self.release),
            "fixed_in": self.affected.next_fix(self.release),
            "workaround": self.bug.workaround or None,
            "needs": self.bug.preconditions or None,
            "simulated": self.is_simulated,
            "summary": self.words(),
        }


def flaws_of(release: str, mode: Mode) -> list[Flaw]:
    """Return the flaws of a release such as "4.3.1" and of its ZooKeeper, those with the strongest evidence first."""
    flaws = [
        flaw
        for bug in all_entries().values()
        if bug.occurs_in(mode)
        if bug.is_flaw and (flaw := Flaw(bug, release, mode)).affected.includes(release)
    ]
    return sorted(flaws, key=lambda flaw: list(Evidence).index(flaw.affected.evidence))


def client_flaws_of(release: str, mode: Mode) -> list[Flaw]:
    """Return the flaws of a release's Java clients that have a trigger. Only whole Kafka runs those clients."""
    bugs = (bug for bug in all_entries().values() if bug.trigger and bug.releases.product is Product.CLIENT)
    return [Flaw(bug, release, mode) for bug in bugs if bug.releases.is_shipped_with(release)]


def missing_fixes(release: str, mode: Mode) -> int:
    """Return how many of the repaired model's fixes a release lacks."""
    return sum(flaw.is_repaired for flaw in flaws_of(release, mode))
