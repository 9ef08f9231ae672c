"""The engine in plain Python: always there, and what the compiled one is compared with."""

from fencepost.checkers.linearizability.pure.depth_first import DepthFirst
from fencepost.checkers.linearizability.pure.lookahead_search import LookaheadSearch
from fencepost.checkers.linearizability.pure.possible_states import PossibleStates
from fencepost.checkers.linearizability.pure.preparation import Part, prepare
from fencepost.checkers.linearizability.search.interface import Progress
from fencepost.checkers.linearizability.search.portfolio import SearchEngine, strategies


def _probe(part: Part, work: int) -> Progress:
    search = DepthFirst(part)
    progress = search.advance(work)
    part.explored = search.explored
    return progress


ENGINE = SearchEngine("pure", prepare, _probe, 200, strategies(DepthFirst, PossibleStates, LookaheadSearch))
