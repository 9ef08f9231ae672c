"""Checks that a procedure reaches its last step, and ends with one cluster that works.

All is decided after the faults have ended and the recovery time has passed. So a procedure may stop the cluster, if
later steps repair that. A run that ends before its last step is UNKNOWN.

*NoSplitCluster.* Example: four new ZooKeeper servers list seven, and elect a leader without the three old ones.
A split that ends counts too, because chance has decided which side won. Only a step that wipes or stops a side's leader
for good repairs it.

*StepEnds.* Example: one of two voters is killed, and the next step waits for a leader.

*ProcedureLeavesWorkingCluster.* Example: a new broker was formatted with another cluster id. Nodes that the steps have
stopped or removed need not work.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.observations import METADATA_LOG
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.procedures.base_checker import SOURCE, ProcedureChecker, split_of
from fencepost.checkers.kafka.procedures.durability import setting_changes
from fencepost.checkers.kafka.procedures.notes import suspension_notes
from fencepost.checkers.kafka.recovery.liveness import GRACE_US, ISR
from fencepost.checkers.kafka.recovery.services import SERVICES, STALE
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text import flags

NO_SPLIT = Rule(
    "NoSplitCluster",
    "After a procedure, the controllers form one quorum, and ZooKeeper's servers one ensemble.",
    SOURCE,
    layer=Layer.PROCEDURE,
    refutes=(ClaimKind.SINGLE_CONTROLLER, ClaimKind.METADATA_CONSISTENCY),
)
STEP_ENDS = Rule(
    "StepEnds",
    "Each step of a procedure ends, at the latest the recovery time after the last fault.",
    SOURCE,
    layer=Layer.PROCEDURE,
)
WORKS = Rule(
    "ProcedureLeavesWorkingCluster",
    "After a procedure, the quorum has a leader, each started node is a part of the cluster, and clients are served.",
    SOURCE,
    layer=Layer.PROCEDURE,
)


_SERVICES = {
    ev.Produce.F: "write to",
    ev.CommitOffsets.F: "commit offsets of",
    ev.CreateTopic.F: "create the topic",
    ev.FinalRead.F: "read",
    ev.FinalOffsets.F: "read the offsets of",
}
#: The rules of recovery whose findings mean that clients are not served -> the operation that fails.
_UNSERVED = {**{SERVICES[name].rule.name: name for name in _SERVICES}, ISR.name: ev.Produce.F}


class _Split(NamedTuple):
    """Leaders of a quorum or an ensemble whose logs have diverged.

    since: the index of the event from which they have differed.
    """

    health: ev.ClusterHealth
    leaders: Sequence[int]
    since: int
    words: str


def _deciding(health: ev.ClusterHealth) -> Sequence[int]:
    return health.ensemble_leaders or health.quorum_leaders or ()


class ProcedureOutcome(ProcedureChecker):
    """Checks that a procedure finishes its steps, and ends with one cluster that works.

    Reads the operator's view of the cluster, and the clients' operations after the last step.
    """

    name = "procedure"
    rules = (NO_SPLIT, STEP_ENDS, WORKS)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._heal: ev.Heal | None = None
        self._of_settings: list[Event] = []
        #: (operation, key) -> its last success, the first attempt since then, and its last failure
        self._served: dict[tuple[str, str], Event] = {}
        self._unserved: dict[tuple[str, str], Event] = {}
        self._failed: dict[tuple[str, str], Event] = {}

    @handles()
    def _on_heal(self, event: ev.Heal) -> None:
        self._heal = event

    @handles()
    def _on_settings(self, event: ev.NodeConfigured | ev.StepBegan | ev.MetadataApplied | ev.ProcedureEnded) -> None:
        self._of_settings.append(event)

    @handles()
    def _on_operation(
        self, event: ev.Produce | ev.CreateTopic | ev.CommitOffsets | ev.FinalRead | ev.FinalOffsets
    ) -> None:
        service = event.f, event.key
        if isinstance(event, ev.Produce) and event.acks != ev.ACKS_ALL:
            return  # It can succeed although the partition commits nothing.
        if event.type == INVOKE:
            self._unserved.setdefault(service, event)
        elif event.type == OK:
            self._served[service] = event
            self._unserved.pop(service, None)
        elif event.error not in STALE and not (event.error or "").endswith("AUTHORIZATION_FAILED"):
            self._failed[service] = event

    def finish(self) -> Result:
        end = self.end
        if end is None or self._heal is None or not self.healths:
            self.gap("the history lacks the end of the procedure", GapKind.UNFINISHED)
        elif not self.steps and end.obstacle:
            reasons = [end.obstacle, *(problem for _, problem in self._of_nodes())]
            self.gap(f"the cluster does not work before step 1: {'; '.join(reasons[:3])}")
        elif end.done < len(self.header.steps) and not end.obstacle:
            unfinished = f"step {end.done + 1} of {len(self.header.steps)}"
            advice = f"give a longer {flags.DURATION}"
            if end.awaited:
                reasons = list(dict.fromkeys([end.awaited, *(problem for _, problem in self._of_nodes())]))
                advice = f"{'; '.join(reasons[:3])}; if that only needs time, {advice}"
            self.gap(f"the run ended before {unfinished} was done; {advice}", GapKind.UNFINISHED)
        else:
            self._check_split(end)
            self._check_end(end, self._heal)
        for change in setting_changes(self.header, self._of_settings):
            self.notes.append(Note.of(NoteKind.PROCEDURE, change.name, change.message))
        if releases := dict.fromkeys(
            file.release for file in self.state.timeline.all(ev.NodeConfigured) if file.release
        ):
            note = (
                f"the nodes ran Kafka {' and '.join(releases)}. The formats of records and requests are not "
                "simulated; test them with `fencepost real kafka --upgrade-to`"
            )
            self.notes.append(Note.of(NoteKind.PROCEDURE, "formats", note))
        self.notes += suspension_notes(self.state.policy)
        return super().finish()

    def _check_split(self, end: ev.ProcedureEnded) -> None:
        self.compared(NO_SPLIT)
        splits = list(self._splits())
        unrepaired = [split for split in splits if not self._is_repaired(split, end)]
        rivalry = next((health for health in self.healths if health.rival_majorities), None)
        if unrepaired:
            first = unrepaired[0]
            self.blame(NO_SPLIT, f"The cluster splits at {self.step_words(first.health)}: {first.words}", first.health)
        elif repaired := [split for split in splits if split_of(split.health)]:
            note = f"later steps repair a split: in {self.step_words(repaired[0].health)}, {repaired[0].words}"
            self.notes.append(Note.of(NoteKind.PROCEDURE, "split", note))
        elif rivalry is not None:
            sides = " and ".join(f"({', '.join(map(str, side))})" for side in rivalry.rival_majorities)
            note = f"the cluster can split at {self.step_words(rivalry)}: {sides} are each a majority of their own list"
            self.notes.append(Note.of(NoteKind.PROCEDURE, "split", f"{note}; a campaign tries faults there"))

    def _splits(self) -> Iterator[_Split]:
        """Yield each split of the quorum or the ensemble.

        A split is either two leaders at the same time, or a leader that lacks metadata which its predecessor had.
        """
        former = None
        ending = "" if split_of(self.healths[-1]) else ", until one side gives way"
        for health in self.healths:
            if words := split_of(health):
                leaders = max(health.quorum_leaders or (), health.ensemble_leaders or (), key=len)
                yield _Split(health, leaders, health.index, words + ending)
            elif health.topics is not None:
                if former is not None and self._has_forgotten(former, health):
                    leaders = [*_deciding(former), *_deciding(health)]
                    words = f"{leaders[-1]} is elected without the metadata that {leaders[0]} has"
                    yield _Split(health, leaders, former.index, words)
                former = health

    def _has_forgotten(self, former: ev.ClusterHealth, health: ev.ClusterHealth) -> bool:
        missing = set(former.topics or ()).difference(health.topics or ())
        # While a cluster has both, ZooKeeper lags behind the quorum.
        is_one_log = (
            former.quorum_leaders is health.quorum_leaders is None
            or former.ensemble_leaders is health.ensemble_leaders is None
        )
        return is_one_log and any(
            topic in missing and creation.index < health.index for topic, creation in self.created.items()
        )

    def _is_repaired(self, split: _Split, end: ev.ProcedureEnded) -> bool:
        wiped = {
            loss.node
            for loss in self.state.timeline.all(ev.DiskLost)
            if loss.wiped and loss.index > split.since and loss.key in (METADATA_LOG, "zookeeper-log")
        }
        return len(set(split.leaders).intersection(end.started) - wiped) < 2

    def _check_end(self, end: ev.ProcedureEnded, heal: ev.Heal) -> None:
        self.compared(STEP_ENDS, len(self.steps))
        problems = list(self._of_nodes())
        if end.obstacle:
            causes = "".join(f". Since {self.step_words(began)}, {problem}" for began, problem in problems[:1])
            message = f"The procedure is stuck at {self.steps[-1].words}: {end.obstacle}{causes}"
            self.blame(STEP_ENDS, message, self.steps[-1], self.steps[-1])
            return
        self.compared(WORKS, len(self._served) + len(end.known_topics))
        problems += [*self._of_controller(), *self._of_clients(heal), *self._of_metadata(end)]
        if not self.has_acted and any(result.violations for result in self.results):
            return
        # The first problem usually causes the others.
        for began, problem in problems[:1]:
            self.blame(WORKS, f"The cluster does not work since {self.step_words(began)}: {problem}", began)
        if end.stopped:
            note = f"the steps leave these nodes stopped: {', '.join(map(str, end.stopped))}"
            self.notes.append(Note.of(NoteKind.PROCEDURE, "stopped", note))

    def _of_nodes(self) -> Iterator[tuple[Event, str]]:
        """Yield each lasting problem of the servers with its beginning, the gravest first."""
        unready = self.healths[-1].unready
        # A reason that fewer nodes share is nearer to the cause.
        nodes = sorted(unready, key=lambda node: list(unready.values()).count(unready[node]))
        detail = f"; node {nodes[0]} {unready[nodes[0]]}" if nodes else ""
        problems = []
        if began := self.since(lambda health: health.ensemble_leaders == []):
            problems.append((began, f"no ZooKeeper server has a majority{detail}"))
        if began := self.since(lambda health: health.quorum_leaders == []):
            problems.append((began, f"no controller has a majority of the voters{detail}"))
        of_nodes = [(began, f"node {node} {unready[node]}") for node in nodes if (began := self._unready_since(node))]
        problems += sorted(of_nodes, key=lambda problem: problem[0].index)
        # A lost majority is no cause of what a node has had, for the same reason, since an earlier step.
        for node in nodes:
            began = self._same_reason_since(node)
            if began and self.steps and self._step_of(began) < self._step_of(problems[0][0]):
                problems.insert(0, (began, f"node {node} {unready[node]}"))
        yield from problems

    def _of_controller(self) -> Iterator[tuple[Event, str]]:
        """Yield the loss of a majority. The rules of recovery are skipped then, and no node's settings need show it."""
        if (cause := lost_majority(self.state)).reason is not None:
            began = self.since(lambda health: not (health.quorum_leaders and health.ensemble_leaders))
            step = self.state.policy.steps.at((began or self.healths[-1]).index)
            yield step, f"it cannot elect a controller. {cause.explanation}"

    def _step_of(self, event: Event) -> int:
        return self.state.policy.steps.at(event.index).step

    def _same_reason_since(self, node: str) -> ev.ClusterHealth | None:
        return self.since(lambda health: health.unready.get(node) == self.healths[-1].unready[node])

    def _unready_since(self, node: str) -> ev.ClusterHealth | None:
        return self.since(lambda health: node in health.unready)

    def _of_clients(self, heal: ev.Heal) -> Iterator[tuple[Event, str]]:
        """Yield what clients cannot do at the end. That is not tolerated if a step has stopped the node."""
        unserved = [
            (name, key)
            for (name, key), failure in self._failed.items()
            if self._served.get((name, key), heal).index <= heal.index < failure.index
            # Release 0.5.0 made only valid requests, and ended its runs too early for the rules of recovery.
            if topic_of(key) in self.created or not self.header.offers(ev.NodeConfigured.F)
            if name != ev.FinalRead.F and ((name, key) in self._served or self._is_last_creation(failure))
        ]
        findings = [(finding.rule, finding.key) for result in self.results for finding in result.excused]
        findings += [
            (finding.rule, finding.key)
            for result in self.results
            for finding in result.violations
            if finding.rule != ISR.name
        ]
        unserved += [
            (_UNSERVED[rule], key)
            for rule, key in findings
            if rule in _UNSERVED and key and self.deleted.isdisjoint((key, topic_of(key)))
        ]
        for name, key in unserved:
            began, served = self._last_retirement(key, heal), self._served.get((name, key))
            if began is None or (served is not None and served.index > began.index):
                began = self._unserved.get((name, key), heal)
            yield began, f"clients cannot {_SERVICES[name]} {key}"

    def _is_last_creation(self, failure: Event) -> bool:
        return isinstance(failure, ev.CreateTopic) and all(
            other.index < failure.index for other in self.created.values()
        )

    def _last_retirement(self, partition: str, heal: ev.Heal) -> Event | None:
        """Return the last stop of a broker that stays down and has a replica of the partition."""
        start = self.state.timeline.last(NOW, ev.LeaderStart, key=partition)
        if start is None:
            return None
        stops = [self.state.timeline.stopped(node) for node in start.replicas if node in heal.outside]
        return max(filter(None, stops), default=None)

    def _of_metadata(self, end: ev.ProcedureEnded) -> Iterator[tuple[Event, str]]:
        for topic, creation in self.created.items():
            lacking = [node for node, topics in end.known_topics.items() if topic not in topics]
            if lacking and creation.time_us < end.time_us - GRACE_US and topic in (self.healths[-1].topics or ()):
                began = next((health for health in reversed(self.healths) if lacking[0] in health.unready), creation)
                problem = f"node {lacking[0]} has other metadata than the cluster; it lacks the topic {topic}"
                yield max(began, creation, key=lambda event: event.index), problem
