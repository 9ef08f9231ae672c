"""Finds the known bug behind a finding about a library. The bugs name the rules that they break in an application."""

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application import rules as application
from fencepost.checkers.kafka.application.known_bugs import Suspect, bug_behind
from fencepost.checkers.kafka.client_library.facts import GROUPS, PRODUCED
from fencepost.checkers.kafka.client_library.progress import Standing
from fencepost.checkers.kafka.client_library.reports import Reports
from fencepost.checkers.kafka.client_library.rules import DUPLICATE_SEND, LOST_SEND, Role
from fencepost.checkers.kafka.guarantees.damage import Damage
from fencepost.histories.partition_names import topic_of

_OF_WRITES = {LOST_SEND: application.LOST, DUPLICATE_SEND: application.TWICE}


def bug_of_write(reports: Reports, rule: Rule, mistake: Damage) -> Suspect | None:
    """Return the bug behind a lost or duplicate send, or None.

    mistake: what the requests themselves show of it.
    """
    return bug_behind(reports.wire.facts, _OF_WRITES[rule], mistake, [topic_of(str(mistake.key))])


def bug_of_stall(reports: Reports, standing: Standing, damage: Damage) -> Suspect | None:
    """Return the bug that explains all that a role has left to do, or None."""
    has_open_call = any(one.instance for one in standing.waits)
    if standing.role is Role.CONSUMER and has_open_call:
        return None  # the known bugs of consumers let their calls return
    is_writing = standing.role is Role.PRODUCER or has_open_call
    rule = application.PRODUCER_PROGRESS if is_writing else application.CONSUMER_PROGRESS
    stalled = damage._replace(stalled=[one.key for one in standing.waits if one.key])
    return bug_behind(reports.wire.facts, rule, stalled, [GROUPS.get(standing.role, PRODUCED)])
