"""A server that answers one thing and stores another breaks an invariant: alone, beside a pause, and beside a timeout.

The rules about recovery do not count, because an unrelated fault can silence them.
"""

import random
from functools import cache, partial
from typing import Any, NamedTuple

import pytest
from mistakes.false_answers import FORGETS, REQUESTS, Liar

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.run import judge, run
from fencepost.histories.workload import Op
from fencepost.model.client.administrator import Administrator
from fencepost.model.client.classification import READS
from fencepost.model.cluster.request_witness import WITNESSED

BY_NAME = {request.name: request for request in REQUESTS}
RULES = {
    *("MetadataWritesLinearizable", "AcknowledgedMetadataWrite", "MetadataChangeRequested", "DeletionRequested"),
    *("CommitAppendedAsSent", "AnsweredOnceCommitted", "DeletedOffsetStaysDeleted"),
}


class Cell(NamedTuple):
    request: str
    mode: str
    lie: str
    beside: str


CELLS = [
    Cell(request.name, mode, lie, beside)
    for request in REQUESTS
    for mode in request.modes
    for lie in request.lies
    for beside in ("alone", "pause", "timeout")
]
SAMPLE = [random.Random(name).choice([cell for cell in CELLS if cell.request == name]) for name in BY_NAME]


@cache
def true_answers(name: str, mode: str, has_pause: bool) -> dict[str, Any]:
    honest = Liar(BY_NAME[name])
    with honest.planted():
        result = run(BY_NAME[name].spec(mode, has_pause))
    assert result.verdict == "valid", (result.gaps, [one.violations for one in result.results if one.violations])
    assert honest.answers
    return honest.answers


def time_out(cluster: Any, cell: Cell) -> None:
    """Let the request's client give up. If it has none, or only that client could notice the lie, another one does."""
    client = cluster.clients[0]
    if not client.open_operations or cell.lie == FORGETS:
        client = cluster.clients[1]
        client.do(Op("alter-config", at_us=0, key="orders", name="segment.ms", value="900000"))
        client.begin_next()
    client.abandon(client.open_operations[0], "TIMED_OUT")


def test_each_request_that_changes_metadata_has_its_cells():
    operations = {name for name in Administrator.OPERATIONS if name not in READS and not name.endswith("-config")}
    between_servers = {kind.__name__ for kind in WITNESSED} - {"EnvelopeRequest", "AdminRequest"}
    assert operations | between_servers <= BY_NAME.keys()


@pytest.mark.parametrize(
    "cell",
    [pytest.param(cell, marks=pytest.mark.slow if cell in SAMPLE else pytest.mark.soak) for cell in CELLS],
    ids="-".join,
)
def test_a_false_answer_is_invalid(cell: Cell):
    request, has_pause = BY_NAME[cell.request], cell.beside == "pause"
    liar = Liar(request, cell.lie, true_answers(cell.request, cell.mode, has_pause))
    with liar.planted():
        simulation = CheckedExecution(request.spec(cell.mode, has_pause), RULES)
        if cell.beside == "timeout":
            liar.on_lie = partial(time_out, simulation.execution.cluster, cell)
        result = judge(simulation)
    broken = {violation.rule for one in result.results for violation in one.violations}
    assert liar.has_lied
    assert RULES & broken, (cell, broken, result.crash)
    assert result.verdict == "invalid"
