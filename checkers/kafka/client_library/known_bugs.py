"""Finds the known bug of a client library that explains a finding (`Damage`) in a test of that library.

During the run, the harness notes each known bug whose signs it sees in the requests, as a `Suspect` in
`reports.wire.app_header`. A suspect names the topics or groups that it has affected, and the rules that it breaks in a
user's application. A library test has other rules, so this module translates its finding, and `bug_behind` then looks
for a suspect that fits. Example: a lost send to produced-0 is looked up as a lost write of the topic `produced`.
"""

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application import rules as application
from fencepost.checkers.kafka.application.known_bugs import Suspect, bug_behind
from fencepost.checkers.kafka.client_library.facts import GROUPS, PRODUCED
from fencepost.checkers.kafka.client_library.progress import RemainingWork
from fencepost.checkers.kafka.client_library.reports import Reports
from fencepost.checkers.kafka.client_library.rules import DUPLICATE_SEND, LOST_SEND, DriverRole
from fencepost.checkers.kafka.guarantees.damage import Damage
from fencepost.histories.partition_names import topic_of

_OF_WRITES = {LOST_SEND: application.LOST, DUPLICATE_SEND: application.TWICE}


def bug_of_write(reports: Reports, rule: Rule, mistake: Damage) -> Suspect | None:
    """Return the known client bug behind a lost or duplicate send, or None.

    mistake: what the requests themselves show of it.
    """
    return bug_behind(reports.wire.app_header, _OF_WRITES[rule], mistake, [topic_of(str(mistake.key))])


def bug_of_stall(reports: Reports, remaining: RemainingWork, damage: Damage) -> Suspect | None:
    """Return the known client bug that explains all of a stalled client's unfinished work, or None.

    The role is the test's producer, consumer or transactional pipeline. Each of its `waits` is either a call that has
    not returned (it has an `instance`), or work that is left in a partition (`key`).
    """
    has_open_call = any(wait.instance for wait in remaining.waits)
    if remaining.role is DriverRole.CONSUMER and has_open_call:
        return None  # the known bugs of consumers let their calls return
    is_writing = remaining.role is DriverRole.PRODUCER or has_open_call
    rule = application.PRODUCER_PROGRESS if is_writing else application.CONSUMER_PROGRESS
    stalled = damage._replace(stalled=[wait.key for wait in remaining.waits if wait.key])
    # The subject is the role's consumer group. The producer has none, so its subject is its topic.
    return bug_behind(reports.wire.app_header, rule, stalled, [GROUPS.get(remaining.role, PRODUCED)])
