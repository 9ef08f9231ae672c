"""Rules about a cluster that is seen from outside only: a real one, whose replicas and controllers tell nothing of what
they decide. They judge what clients were told, by the final reads that close a run, and what brokers say of leaders.

Histories that hold the cluster's own observations are judged by other rules, which know more.
"""

from typing import Any

from fencepost.checkers.core.findings import Checker
from fencepost.checkers.kafka.black_box import gaps
from fencepost.checkers.kafka.black_box.kept_writes import KeptWrites
from fencepost.checkers.kafka.black_box.leaders import ToldEpochs, ToldLeaders
from fencepost.checkers.kafka.black_box.logs import ReadLogs
from fencepost.checkers.kafka.black_box.refusals import Refusals
from fencepost.checkers.kafka.black_box.services import Services
from fencepost.checkers.kafka.black_box.stale_requests import StaleRequests


def build(header: dict[str, Any]) -> list[Checker]:
    """The checkers for a history with this header."""
    return [
        *gaps.build(header), Refusals(header), ReadLogs(header), KeptWrites(header), ToldLeaders(header),
        ToldEpochs(header), Services(header), StaleRequests(header)]
