"""The record that describes a known bug, and the methods of the model that it overrides: its guards."""

import inspect
from dataclasses import dataclass
from enum import StrEnum
from typing import Literal, NamedTuple

from fencepost.histories.modes import Mode
from fencepost.model.bugs.affected import KNOWN_RELEASES, NO_RELEASE, Affected, Condition, Evidence, numbers_of
from fencepost.model.bugs.flaw_runs import FlawRun, Outcome, recorded_runs


class Stake(StrEnum):
    """What a user can lose by a flaw, the worst first."""

    RECORDS = "acknowledged records"
    ATOMICITY = "the atomicity of transactions"
    METADATA = "acknowledged metadata"
    DELIVERY = "the right records or offsets for consumers"
    SERVICE = "service, until somebody intervenes"
    OTHER = "something smaller, such as time or one request"


class Origin(StrEnum):
    """How a flaw came into the catalogue."""

    CAMPAIGN = "a generated run"
    READING = "a reading of the source"
    REPORT = "a report or fix by others"
    UNRECORDED = "not recorded"


@dataclass(frozen=True, slots=True)
class KnownBug:
    """A bug that Kafka had, the removal of a check that Kafka's design requires, or an older behaviour.

    bug_id: no spaces; the id of the JIRA ticket or KIP if there is one.
    mode: "kraft", "zk", "migration" or "any".
    what_went_wrong: a few sentences. The first is short and stands alone in docs/reference/bugs.md.
    source: the commit, KIP or file that shows the bug.
    rules: one of these rules must catch it. A hunt continues until one does. Empty if the model has no schedule.
    patches: subclasses of the components that it breaks (see `fencepost.model.kernel.composition`).
    also: other rules that it is known to violate.
    consumer_config: (property, value) pairs of the old consumer, if the bug is a setting. It then has no patches.
    kafka_config: (property, value) pairs of brokers and controllers: the bug itself, or what its patches need.
    faults: kinds of fault that it needs and that only some seeds of the default campaign have.
    workload: the `--workload` that it needs, if only some seeds of the default campaign have that.
    consumer_properties: (property, value) pairs of current consumers that its patches need.
    releases: those that have it, with the evidence. `on_zookeeper` has those of ZooKeeper mode, if they differ.
    condition: what a cluster must have for it to do harm.
    feature: a further setting or feature that it needs, which a cluster's files need not show.
    circumstances: what else must coincide, if its harm does not say so.
    found_by: how we found it, unless it is known from others.
    report: the name of its bug report in docs/findings.
    harm, symptom, workaround: a clause each, for operators.
    stake: the kind of its worst harm, which orders the table of flaws.
    is_flaw: False for a behaviour of older releases that does no harm.
    trigger: what a history shows when it acts, and what that predicts. `harness/judging/triggers` finds that.
    """

    bug_id: str
    mode: Literal[Mode, "any"]
    what_went_wrong: str
    source: str
    rules: tuple[str, ...]
    patches: tuple[type, ...]
    also: tuple[str, ...] = ()
    consumer_config: tuple[tuple[str, str], ...] = ()
    kafka_config: tuple[tuple[str, str], ...] = ()
    faults: tuple[str, ...] = ()
    workload: str = ""
    consumer_properties: tuple[tuple[str, str], ...] = ()
    releases: Affected = NO_RELEASE
    on_zookeeper: Affected | None = None
    condition: Condition = Condition.NONE
    harm: str = ""
    symptom: str = ""
    workaround: str = ""
    stake: Stake = Stake.OTHER
    is_flaw: bool = True
    trigger: str = ""
    feature: str = ""
    circumstances: str = ""
    found_by: Origin = Origin.UNRECORDED
    report: str = ""

    def occurs_in(self, mode: Mode) -> bool:
        """Return whether some release has it in this mode. A migration has the bugs of both modes."""
        return mode == "migration" or self.mode in (mode, "any") or (mode == "zk" and self.on_zookeeper is not None)

    @property
    def summary(self) -> str:
        """The first sentence of `what_went_wrong`, without its full stop."""
        return self.what_went_wrong.partition(". ")[0].removesuffix(".")

    @property
    def is_behaviour(self) -> bool:
        """Whether every run of its releases has its patches, repaired or not. No rule forbids what they do."""
        return self.releases.is_always_on and bool(self.patches) and not self.rules

    @property
    def harm_words(self) -> str:
        """Its harm or, if none is given, its summary."""
        return self.harm or self.summary

    @property
    def ticket(self) -> str:
        """Its ticket or pull request; empty if none is known."""
        return self.releases.ticket or (self.bug_id if self.bug_id.startswith(("KAFKA-", "ZOOKEEPER-")) else "")

    @property
    def origin(self) -> Origin:
        """How it came into the catalogue."""
        is_public = self.releases.is_reported or bool(self.releases.fixed)
        return Origin.REPORT if is_public and self.found_by is Origin.UNRECORDED else self.found_by

    @property
    def preconditions(self) -> str:
        """All that a cluster must have and meet for it to do harm; empty if nothing is known."""
        return ", ".join(filter(None, (self.condition, self.feature, self.circumstances)))

    @property
    def no_schedule_words(self) -> str:
        """A clause for an entry without a schedule, with how it is known instead."""
        if self.releases.seen:
            return "real servers have shown it, but Fencepost has no schedule that repeats it"
        is_read = self.releases.evidence is Evidence.SOURCE
        return "Fencepost has no schedule for it" + "; it is known from the source or a report" * is_read

    @property
    def runnable_releases(self) -> list[str]:
        """The newest release of each branch that has its mode, in ascending order."""
        return [name for name in KNOWN_RELEASES if self.mode in ("any", "kraft") or numbers_of(name) < (4,)]

    @property
    def runs(self) -> list[FlawRun]:
        """The recorded runs of its schedule on whole Kafka."""
        return recorded_runs().get(self.bug_id, [])

    @property
    def measured_preconditions(self) -> str:
        """Its preconditions, and whether its schedule has not failed with Kafka's own timeouts."""
        outcomes = (run.outcome for run in self.runs if run.has_kafka_timeouts)
        is_scaled = any(not outcome.is_failure and outcome is not Outcome.REFUSED for outcome in outcomes)
        return ", ".join(filter(None, (self.preconditions, "short timeouts in our schedule" * is_scaled)))

    @property
    def versions(self) -> str:
        """Its releases and their evidence, as sentences."""
        return self.releases.words() + (f" On ZooKeeper: {self.on_zookeeper.words()}" if self.on_zookeeper else "")

    @property
    def needs(self) -> tuple[str, ...]:
        """What a hunt adds to the default campaign: each setting as `name=value`, the kinds of fault, the workload."""
        settings = [
            f"{name}={value}" for name, value in self.consumer_config + self.consumer_properties + self.kafka_config
        ]
        return (*settings, *self.faults, *([self.workload] if self.workload else []))


_PACKAGE = "fencepost."


class Guard(NamedTuple):
    """A method of the model that a bug overrides.

    file: its path in the source tree, such as `model/broker/partition.py`.
    method: `Class.method`.
    decides: the first sentence of its docstring or, if it has none, of its class docstring.
    """

    file: str
    method: str
    decides: str


def guards_of(bug: KnownBug) -> list[Guard]:
    """Return each method that the bug overrides, once. The list is empty for a bug that is only a setting."""
    found: dict[tuple[type, str], None] = {}
    for patch in bug.patches:
        patch_classes = [base for base in patch.__mro__ if base.__module__.startswith(__package__ + ".")]
        components = [base for base in patch.__mro__ if base not in patch_classes]
        for name in dict.fromkeys(
            name for patch_class in patch_classes for name in vars(patch_class) if not name.startswith("__")
        ):
            component = next((component for component in components if name in vars(component)), None)
            if component is not None:
                found[component, name] = None
    return [_guard(component, name) for component, name in found]


def _guard(component: type, name: str) -> Guard:
    file = component.__module__.removeprefix(_PACKAGE).replace(".", "/") + ".py"
    paragraph = inspect.cleandoc(vars(component)[name].__doc__ or component.__doc__ or "").split("\n\n")[0]
    sentence, stop, _ = " ".join(paragraph.split()).partition(". ")
    return Guard(file, f"{component.__name__}.{name}", sentence + stop.strip())
