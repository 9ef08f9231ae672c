"""Ranks the events and messages before a violation by how likely each is to be a cause.

Each candidate begins with a score for its kind, about 2 for a change of state. `rank` adds a bonus for each
independent sign of a cause. The sizes were tuned on the known bugs; they only order the candidates, and prove nothing.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice

from fencepost.harness.results.analysis.causes.candidates import (
    Candidate,
    Candidates,
    notable,
    retry_remark,
    strength,
    weight_of,
)
from fencepost.harness.results.analysis.causes.contrast import PassingRun, repetitions, unmatched
from fencepost.harness.results.analysis.causes.in_force import Effect
from fencepost.harness.results.analysis.causes.origins import Origins
from fencepost.harness.results.analysis.causes.request_scores import RequestScores
from fencepost.harness.results.analysis.causes.scope import Closeness
from fencepost.harness.results.analysis.causes.waits import Waits
from fencepost.harness.results.analysis.history_index import (
    CONTRARY,
    EXCHANGES,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, INFO, OBSERVE, OK, Event

#: Routine events that only repeat what others say.
_UNREMARKABLE = EXCHANGES | {"raft-append", "raft-fetch", "metadata-applied", "authorised", "zk-append", "zk-apply"}
#: The number of routine events and of others that are examined, counted back from the violation.
_EXAMINED = 300
#: The bonus of a candidate that messages or a remark link to the evidence, or to one of the best candidates.
_LINKED = 3
#: For how many of the best candidates the message's sender counts, and the events that their remarks cite.
_BEST_FOLLOWED, _BEST_CITING = 2, 3
#: Further bonuses.
_AT_NAMED_TIME = 1.5
_WRITES_NAMED_OFFSET = 3
_FIRST_CONTRARY = 3
_IN_NO_PASSING_RUN = 1.5
#: The factors for an event that is only background, such as the setup, and for one that repeats an earlier one.
_BACKGROUND, _REPEATED = 0.3, 0.5
#: The score of a fault on the scope. One that the violation is known to need has a minimum, and less on top of that.
_FAULT, _NEEDED_FAULT_MINIMUM, _NEEDED_FAULT = 5.5, 4, 2
#: Among faults that did the same to the scope, the later one wins: this is the factor for each later fault.
_FAULT_DECAY = 0.97
#: The bonus of the moment next to the onset, and its factor for each further moment.
_RECENT, _RECENT_DECAY = 3.0, 0.7
#: A candidate needs the first score to get a share of that bonus, and the second to get all of it.
_RECENT_MIN_SCORE, _RECENT_FULL_SCORE = 1.4, 2
#: Events count as simultaneous within these times: with a named time, with the onset, and with each other.
_NAMED_TIME_US, _ONSET_US, _MOMENT_US = 500, 1_000, 20_000
#: The setup is over if nothing has disturbed it for this long.
_SETTLED_US = 500_000


def rank(
    candidates: Candidates, passing: Sequence[PassingRun], needed: Mapping[int, bool], effects: Mapping[int, Effect]
) -> list[Candidate]:
    """Score the events and messages that may have caused a violation. Return them, the likeliest first.

    passing: variations of the run that pass.
    needed: for each fault that was left out in an experiment, whether the violation needs it.
    effects: what faults did to the violation's partitions, by the index of their events.
    """
    scope = candidates.scope
    events = [event for event in candidates.history_index.events if event.index < scope.end and event.type != FAULT]
    _add_changes(candidates, events)
    _add_routine(candidates, events)
    _add_faults(candidates, needed, effects)
    if candidates.exchanges is not None:
        RequestScores(candidates, candidates.exchanges).add_all()
    elif scope.is_overdue:
        _add_repeated_errors(candidates, events)
    _trace(candidates)
    _prefer_origins(candidates)
    _prefer_recent(candidates)
    _prefer_causes_of_best(candidates)
    if passing:
        _prefer_differences(candidates, events, passing)
    return candidates.ranked() if scope.harm is None else _up_to(candidates, scope.harm)


def _up_to(candidates: Candidates, harm: Event) -> list[Candidate]:
    """Return the event that did the harm, and then the candidates before it."""
    last = candidates.of_event(harm)
    last.is_traced, last.score = True, max(candidate.score for candidate in candidates) + _LINKED
    return [
        candidate
        for candidate in candidates.ranked()
        if candidate.position <= harm.index and candidate.time_us <= harm.time_us
    ]


def _add_changes(candidates: Candidates, events: Sequence[Event]) -> None:
    """Score the last state changes that are related to the violation's partitions, groups or nodes."""
    scope = candidates.scope
    related = [event for event in events if weight_of(event) and scope.closeness(event) >= Closeness.REMOTE]
    # Real servers have started before time 0, which explains nothing about a partition or a group.
    related = [event for event in related if event.time_us or not scope.keys]
    changes = list(_without_repeated_leaders(related))[-_EXAMINED:]
    repeated = set(repetitions(changes))
    setup_end_us = _setup_end_us(candidates)
    for event in changes:
        candidate = candidates.of_event(event)
        if event.time_us <= setup_end_us and _is_setup(event) and not candidate.remarks:
            candidate.score *= _BACKGROUND
        elif event.index in repeated:
            candidate.score *= _REPEATED
        elif any(abs(event.time_us - time_us) <= _NAMED_TIME_US for time_us in scope.times_us):
            candidate.score += _AT_NAMED_TIME
        if not scope.keys and _writes_metadata_at(event, scope.offsets):
            candidate.score += _WRITES_NAMED_OFFSET


def _setup_end_us(candidates: Candidates) -> int:
    """Return the time up to which the creation of brokers, topics and first leaders is only background."""
    scope, history_index = candidates.scope, candidates.history_index
    if scope.has_coordinator or history_index.header.application is not None:
        return history_index.end_us
    if not scope.partitions:
        return -1  # the violation is about nodes, and their first election or registration may be its cause
    # A fault during the setup, or a violation just after it, makes the setup a part of the story.
    return min([scope.onset_us, *(fault.time_us for fault in history_index.faults)]) - _SETTLED_US


def _without_repeated_leaders(events: Sequence[Event]) -> Iterator[Event]:
    """Keep only the first sign of each leadership, because every real broker reports it."""
    reported: set[tuple[str, int, int]] = set()
    for event in events:
        if isinstance(event, ev.LeaderSeen | ev.LeaderStart):
            leadership = event.key, event.node, event.leader_epoch
            if leadership in reported and isinstance(event, ev.LeaderSeen):
                continue
            reported.add(leadership)
        yield event


def _is_setup(event: Event) -> bool:
    """Return whether an event only prepares the cluster: a controller, a broker, a topic or its first leader."""
    if isinstance(event, ev.MetadataWrite):
        return not any(kind in ("PartitionChangeRecord", "RemoveTopicRecord") for kind, _ in event.records)
    is_first = event.f.endswith(("-start", "-opened", "-loaded", "-loading")) and not any((event.epochs or {}).values())
    return is_first or isinstance(event, ev.ControllerClaimed | ev.BrokerRegistration | ev.BrokerChanged)


def _writes_metadata_at(event: Event, offsets: Sequence[int]) -> bool:
    if not isinstance(event, ev.MetadataWrite):
        return False
    return any(event.base_offset <= offset < event.end_offset for offset in offsets)


def _add_routine(candidates: Candidates, events: Sequence[Event]) -> None:
    """Score the last routine events, such as appends. Such an event counts only if it is unusual."""
    routine = (event for event in reversed(events) if event.type == OBSERVE and not weight_of(event))
    remarkable = (event for event in routine if event.f not in _UNREMARKABLE)
    related = (event for event in remarkable if candidates.scope.closeness(event) >= Closeness.RELATED)
    for event in islice(related, _EXAMINED):
        candidates.of_event(event)


def _add_faults(candidates: Candidates, needed: Mapping[int, bool], effects: Mapping[int, Effect]) -> None:
    scope = candidates.scope
    faults = [fault for fault in candidates.history_index.faults if fault.time_us <= scope.last_us]
    for age, fault in enumerate(reversed(faults)):
        decay, effect = _FAULT_DECAY**age, effects.get(fault.index)
        if fault.fault is not None and fault.fault in needed:
            score = (
                (_NEEDED_FAULT_MINIMUM + _NEEDED_FAULT * scope.closeness(fault)) * decay if needed[fault.fault] else 0
            )
        elif effect is Effect.DESTROYED_DATA:
            score = _FAULT + _LINKED
        elif effect is Effect.MOVED_ROLE:
            score = _FAULT + decay
        else:
            score = _FAULT * scope.closeness(fault) * decay
        candidates.add_fault(fault, score)


def _add_repeated_errors(candidates: Candidates, events: Sequence[Event]) -> None:
    """Find the requests that kept failing. Without a replay, only the errors in the history show them."""
    scope = candidates.scope
    alike: dict[tuple[object, ...], list[Event]] = {}
    for event in events:
        if event.error not in (None, "NONODE") and scope.closeness(event) >= Closeness.INVOLVED:
            path = event.path if isinstance(event, ev.ZkAnswered) else None
            alike.setdefault((event.node, event.f, event.key, event.error, path), []).append(event)
    for failures in alike.values():
        first = candidates.of_event(failures[0])
        remark = retry_remark([failure.time_us for failure in failures], failures[0].error, scope.time_us)
        if remark is not None:
            first.remarks.append(remark)
            first.score += remark.weight


def _trace(candidates: Candidates) -> None:
    """Follow the checker's evidence back to its causes, and favour those as steps of the explanation.

    The direct causes get `is_traced`, so they are chosen before all other candidates. Examples are the event that made
    a node's state wrong, and a request that was never answered. Causes further back, such as the sending of the message
    that the node was handling, only get a higher score.
    """
    scope, origins = candidates.scope, Origins(candidates)
    # Events at time 0 are the start of the cluster, which explains nothing. The events `final-...` and
    # `request-unanswered` only show at the end of the run what went wrong earlier.
    evidence = [
        event for event in scope.evidence if event.time_us and not event.f.startswith(("final-", "request-unanswered"))
    ]
    traced = [] if scope.input is None else list(origins.of_input(*scope.input))
    if traced and scope.input:
        # Those requests cover the input, so only the evidence about the output is left.
        evidence = [event for event in evidence if event.key != scope.input[0] and not isinstance(event, ev.AppCommit)]
    paths = [path for event in reversed(evidence) if (path := list(dict.fromkeys(origins.of(event))))]
    if candidates.exchanges is not None and candidates.exchanges.trace.is_complete:
        waits = Waits(candidates, candidates.exchanges)
        traced += waits.unanswered()
        traced += [*waits.refusal(), *waits.last_steps()] if scope.is_overdue else ()
    if paths and not scope.is_overdue:
        # A violation often sets two states against each other. Find the step that made the other one too.
        others = [
            path[0] for path in paths if (path[0].node, path[0].time_us) != (paths[0][0].node, paths[0][0].time_us)
        ]
        traced += [*paths[0][:2], *others[:1], *origins.between(evidence[0], evidence[-1])]
    if scope.is_about_reassignment:
        traced += map(candidates.of_event, _last_reassignments(candidates))
    for candidate in traced:
        candidate.is_traced = True
    for candidate in dict.fromkeys([*traced, *(cause for path in paths for cause in path)]):
        candidate.score += _LINKED


def _last_reassignments(candidates: Candidates) -> Sequence[Event]:
    """Return the request that began the scope's last move of replicas, and the one that changed it."""
    scope = candidates.scope
    requests = (event for event in candidates.history_index.events[: scope.end] if isinstance(event, ev.Reassign))
    return [event for event in requests if event.key in scope.partitions and event.type in (OK, INFO)][-2:]


def _prefer_origins(candidates: Candidates) -> None:
    """Raise the score of the first event in which a node acted against the cluster's true state."""
    # What is wrong spreads, so the first node that contradicts the cluster's state is the likeliest origin.
    contrary = [
        candidate
        for candidate in candidates
        if candidate.closeness == Closeness.IN_SCOPE and strength(candidate.remarks) >= CONTRARY
    ]
    if contrary:
        min(contrary, key=lambda candidate: candidate.position).score += _FIRST_CONTRARY


def _prefer_recent(candidates: Candidates) -> None:
    """Raise the scores of the events near the time at which the state first went wrong."""
    onset_us = candidates.scope.onset_us
    nearest = [
        candidate
        for candidate in candidates
        if candidate.score >= _RECENT_MIN_SCORE and not isinstance(candidate.event, ev.Injected)
    ]
    nearest.sort(key=lambda candidate: abs(candidate.time_us - onset_us))
    before = [candidate for candidate in nearest if candidate.time_us <= onset_us + _ONSET_US]
    after = [candidate for candidate in nearest if candidate.time_us > onset_us + _ONSET_US]
    for side in (before, after):
        bonus = _RECENT
        for position, candidate in enumerate(side):
            if position > 0 and abs(side[position - 1].time_us - candidate.time_us) > _MOMENT_US:
                bonus *= _RECENT_DECAY
            candidate.score += bonus * min(1, candidate.score / _RECENT_FULL_SCORE)


def _prefer_causes_of_best(candidates: Candidates) -> None:
    """Raise the scores of the messages and events that led to the likeliest causes so far."""
    for best in candidates.ranked()[:_BEST_FOLLOWED]:
        if best.event is not None and best.event.type == OBSERVE and best.event not in candidates.scope.evidence:
            for cause in islice(Origins(candidates).of(best.event), 1, 2):
                cause.score += _LINKED
    remarks = [remark for best in candidates.ranked()[:_BEST_CITING] for remark in best.remarks]
    cited = {remark.cites.index: remark.cites for remark in remarks if remark.cites is not None}
    for event in cited.values():
        candidates.of_event(event).score += _LINKED


def _prefer_differences(candidates: Candidates, events: Sequence[Event], passing: Sequence[PassingRun]) -> None:
    """Raise the score of each state change that is missing from passing variations of the run.

    The more of these runs lack the change, the larger is its bonus.
    """
    changes = notable(candidates.scope, events)
    for run in passing:
        for event in unmatched(changes, notable(candidates.scope, run.events)):
            candidates.of_event(event).score += _IN_NO_PASSING_RUN / len(passing)
