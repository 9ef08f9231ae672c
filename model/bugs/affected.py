"""Which releases have a bug, how that is known, and which clusters it can hit."""

import re
from dataclasses import dataclass
from enum import StrEnum

#: The numbers of a release, such as (4, 3, 1). Kafka had four of them before 1.0.
Numbers = tuple[int, ...]

#: A release of Kafka -> the ZooKeeper that it and the following ones ship (gradle/dependencies.gradle). Only the
#: steps that matter to a known bug are listed.
_SHIPPED_ZOOKEEPER = {
    "0.0": "3.4.10",
    "2.0": "3.4.13",
    "2.4": "3.5.6",
    "2.7.1": "3.5.9",
    "3.0": "3.6.3",
    "3.6": "3.8.2",
    "3.8": "3.8.4",
}


class Evidence(StrEnum):
    """How it is known that a release has a bug, the strongest first. A published report or fix counts as source."""

    REAL = "real servers"
    SOURCE = "source"
    MODEL = "model only"


class Product(StrEnum):
    """The software whose releases are meant."""

    KAFKA = "Kafka"
    ZOOKEEPER = "ZooKeeper"
    CLIENT = "Java client"


class Condition(StrEnum):
    """What a cluster or its clients must have for a bug to do harm."""

    NONE = ""
    REPLICAS = "replicated topics"
    UNSYNCED_REPLICAS = "replicated topics without flush.messages=1"
    FLUSHED_LOGS = "flush.messages or flush.ms"
    REPLICATED_OFFSETS = "a replicated __consumer_offsets"
    ELIGIBLE_LEADERS = "eligible leader replicas"
    ELIGIBLE_LEADERS_ON_JBOD = "eligible leader replicas and several log.dirs"
    CONTROLLERS = "several controllers"
    ONE_CONTROLLER = "a single controller"
    DYNAMIC_QUORUM = "a dynamic quorum"
    ANY_DYNAMIC_QUORUM = "a dynamic quorum of any size"
    STATIC_QUORUM = "a static quorum"
    LONG_COMBINED_SESSIONS = "combined nodes with long broker sessions"
    ENSEMBLE = "several ZooKeeper servers"
    ACLS = "ACLs"
    OLD_PROTOCOL = "inter.broker.protocol.version up to 2.6"
    TRANSACTIONS = "transactions"
    REPLICATED_TRANSACTIONS = "transactions with a replicated __transaction_state"
    OLD_TRANSACTIONS = "transaction protocol 1"
    CONSUMER_PROTOCOL = "group.protocol=consumer"
    SHARE_GROUPS = "share groups"
    TIERED_STORAGE = "tiered storage"

    def is_default_in(self, kafka: str) -> bool:
        """Return whether a new cluster of a release meets it with default settings, if everything is replicated."""
        if self is Condition.ELIGIBLE_LEADERS:
            return _padded(kafka) >= _padded("4.1")
        return self in _OF_ANY_REPLICATED_CLUSTER


_OF_ANY_REPLICATED_CLUSTER = (
    Condition.NONE,
    Condition.REPLICAS,
    Condition.UNSYNCED_REPLICAS,
    Condition.REPLICATED_OFFSETS,
    Condition.CONTROLLERS,
    Condition.ENSEMBLE,
)


#: The last patch release of each branch whose changes the catalogue has.
KNOWN_RELEASES = ("3.9.2", "4.0.2", "4.1.2", "4.2.2", "4.3.2", "4.4.0")
#: The day of the newest commit of Kafka with which the catalogue was compared.
COMPARED_ON = "2027-01-02"


def unknown_release_note(release: str) -> str | None:
    """Return a sentence if a release is later than all known ones of its branch, or is of a later branch."""
    own = _padded(release)
    earlier = [known for known in KNOWN_RELEASES if _padded(known)[:2] <= own[:2]]
    if not earlier or own <= _padded(earlier[-1]):
        return None
    return f"Kafka {release} is unknown to Fencepost, which assumes the flaws and settings of {earlier[-1]}"


def numbers_of(release: str) -> Numbers:
    """Return the numbers with which a release such as "4.3.1" or "v3.9-IV0" begins."""
    match = re.match(r"\s*[vV]?(\d{1,4}(?:\.\d{1,4}){0,3})", release, re.ASCII)
    return tuple(map(int, match[1].split("."))) if match else ()


def _padded(release: str) -> Numbers:
    return (*numbers_of(release), 0, 0, 0, 0)[:4]


def shipped_zookeeper(kafka: str) -> str:
    """Return the release of ZooKeeper that a release of Kafka ships."""
    return next(shipped for first, shipped in reversed(_SHIPPED_ZOOKEEPER.items()) if _padded(first) <= _padded(kafka))


@dataclass(frozen=True, slots=True, kw_only=True)
class Affected:
    """The releases that have a bug. Without `first` and `fixed`, none has it.

    first: the first that can have it; empty if that is unknown.
    fixed: the first release with the fix on each branch, in ascending order. Without any, all later ones count.
    backported: patch releases of older branches with a fix that the newest release still lacks.
    seen: those in which real servers have shown it, in ascending order.
    measured: those in which a recorded run of its schedule has shown it. The catalogue takes them from `flaw_runs`.
    caveat: a clause with what limits that evidence, such as a step that was done by hand.
    read: those whose source has it, or for which it was reported, in ascending order.
    earlier: former intervals of releases, if the bug was fixed and came back in `first`.
    ticket: Kafka's ticket or pull request, if the bug has another id.
    merged: the branches of Kafka with a fix that is not released, as of `COMPARED_ON`.
    fix_tried_on: a release on which that fix ends the failure of its schedule. Empty if no run has shown that.
    remains: a clause with the part of the bug that this fix leaves.
    is_reported: the catalogue has it from a report to its developers, and no fix is released.
    is_always_on: the repaired model has it too, as that release.
    note: a sentence with what the other fields cannot say.
    """

    first: str = ""
    fixed: tuple[str, ...] = ()
    backported: tuple[str, ...] = ()
    seen: tuple[str, ...] = ()
    measured: tuple[str, ...] = ()
    caveat: str = ""
    read: tuple[str, ...] = ()
    earlier: tuple[Affected, ...] = ()
    ticket: str = ""
    merged: tuple[str, ...] = ()
    fix_tried_on: str = ""
    remains: str = ""
    is_reported: bool = False
    is_always_on: bool = False
    product: Product = Product.KAFKA
    note: str = ""

    @property
    def was_released(self) -> bool:
        """Whether any release has the bug."""
        return bool(self.first or self.fixed)

    @property
    def evidence(self) -> Evidence:
        """The strongest evidence for any release."""
        if self.seen:
            return Evidence.REAL
        return Evidence.SOURCE if self.read or self.fixed or self.is_reported else Evidence.MODEL

    def _own(self, kafka: str) -> Numbers:
        return _padded(shipped_zookeeper(kafka) if self.product is Product.ZOOKEEPER else kafka)

    def includes(self, kafka: str) -> bool:
        """Return whether the servers of a release of Kafka have the bug. "4.3" means 4.3.0."""
        return self.product is not Product.CLIENT and self.is_shipped_with(kafka)

    def is_shipped_with(self, kafka: str) -> bool:
        """Return whether the servers or the Java clients of a release of Kafka have the bug."""
        if any(interval.is_shipped_with(kafka) for interval in self.earlier):
            return True
        release = self._own(kafka)
        if not self.was_released or release < _padded(self.first):
            return False
        if any(release >= fix and release[:2] == fix[:2] for fix in map(numbers_of, self.backported)):
            return False
        fixes = list(map(numbers_of, self.fixed))
        return not any(release >= fix and (fix == fixes[-1] or release[: len(fix) - 1] == fix[:-1]) for fix in fixes)

    def is_assumed(self, kafka: str) -> bool:
        """Return whether the release lies outside those that were tried or read, and an end of the range is unknown.

        A fix in a patch release shows that its branch had the bug.
        """
        checked, release = list(map(numbers_of, self.seen + self.measured + self.read)), self._own(kafka)
        if self.fixed:
            patched = [fix for fix in map(numbers_of, self.fixed) if fix[-1]]
            return not self.first and not any(other[:2] <= release[:2] for other in checked + patched)
        has_earlier = self.is_reported or any(other[:2] <= release[:2] for other in checked)
        return not (has_earlier and any(release[: len(other)] <= other for other in checked))

    def is_confirmed(self, kafka: str) -> bool:
        """Return whether its developers know the bug in this release, or real servers of its branch have shown it."""
        is_published = bool(self.first) and (self.is_reported or bool(self.fixed))
        return is_published or self.is_seen_on_branch(kafka)

    def branch_of(self, kafka: str) -> Numbers:
        """Return the branch of the bug's product that a release of Kafka has, such as (4, 3)."""
        return self._own(kafka)[:2]

    def is_seen_on_branch(self, kafka: str) -> bool:
        """Return whether real servers of the release's branch have shown it."""
        return any(numbers_of(other)[:2] == self.branch_of(kafka) for other in self.seen + self.measured)

    def next_fix(self, kafka: str) -> str | None:
        """Return the nearest later release with the fix, such as "4.3.1" or "ZooKeeper 3.8.5", or None."""
        fixes = (fix for interval in (*self.earlier, self) for fix in interval.fixed)
        return next((self._named(fix) for fix in fixes if _padded(fix) > self._own(kafka)), None)

    def _named(self, releases: str) -> str:
        return releases if self.product is Product.KAFKA else f"{self.product} {releases}"

    def range_words(self) -> str:
        """Return the releases in a few words, such as "from 4.0, fixed in 4.2.0"."""
        if not self.was_released:
            return "no known release"
        ends = [f"fixed in {', '.join(self.fixed)}"] if self.fixed else []
        ends += [f"fixed only in {', '.join(self.backported)}"] if self.backported else []
        ends += [self.merged_words()] if self.merged else []
        end = "; ".join(ends) or "no known fix"
        own = f"from {self.first}, {end}" if self.first else end
        return self._named("; again ".join([*(interval.range_words() for interval in self.earlier), own]))

    def merged_words(self) -> str:
        """Return where an unreleased fix is, such as "fix merged on 4.4, trunk"."""
        return f"{'partial fix' if self.remains else 'fix'} merged on {', '.join(self.merged)}"

    def evidence_words(self) -> str:
        """Return the evidence with its releases, such as "real servers (3.9.1)"."""
        return f"{self.evidence} ({self.checked_words()})" if self.seen or self.read else str(self.evidence)

    def checked_words(self) -> str:
        """Return the releases of the strongest evidence, and its caveat."""
        return self._named(", ".join(self.seen or self.read)) + (f"; {self.caveat}" if self.caveat else "")

    def words(self) -> str:
        """Return all of it as sentences."""
        releases = self.range_words()
        sentences = [f"{releases[0].upper()}{releases[1:]}."]
        if self.was_released:
            assumed = "" if self.fixed else "; assumed for the other releases"
            assumed += "; the first release is unknown" if self.fixed and not self.first else ""
            measured = f"; its schedule fails on {', '.join(self.measured)}" if self.measured else ""
            sentences.append(f"Evidence: {self.evidence_words()}{measured}{assumed}.")
        if self.merged:
            confirmed = "Confirmed in part" if self.remains else "Confirmed"
            fix = f"Kafka's fix ({self.ticket})" if self.ticket else "Kafka's fix"
            result = ", which was read, but not shown to end the failure"
            if self.fix_tried_on:
                result = f": with it, the schedule's failure on {self.fix_tried_on} is gone"
            sentences.append(f"{confirmed} by {fix}{result}.")
            sentences += [f"With it, {self.remains}."] if self.remains else []
        return " ".join([*sentences, self.note]).strip()


NO_RELEASE = Affected()
