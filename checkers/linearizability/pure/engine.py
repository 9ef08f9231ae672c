"""The linearizability searches in plain Python: the fallback for the C extension, and the reference for its tests.

`prepare` splits a history into parts, usually one for each key. A small part first gets a probe, a short depth-first
search. On the parts that stay undecided, four searches take turns: `DepthFirst` is complete, `PossibleStates` can
only prove a part invalid, and `LookaheadSearch` and `TimelySearch` can only prove it valid. Work is counted in explored
configurations, and the time limit is checked after each `slice_work` of them.
"""

from fencepost.checkers.linearizability.pure.depth_first import DepthFirst
from fencepost.checkers.linearizability.pure.lookahead_search import LookaheadSearch
from fencepost.checkers.linearizability.pure.possible_states import PossibleStates
from fencepost.checkers.linearizability.pure.preparation import Part, prepare
from fencepost.checkers.linearizability.pure.timely_search import TimelySearch
from fencepost.checkers.linearizability.search.interface import SearchStatus
from fencepost.checkers.linearizability.search.portfolio import SearchEngine, strategies


def _probe(part: Part, work: int) -> SearchStatus:
    search = DepthFirst(part)
    progress = search.advance(work)
    part.explored = search.explored
    return progress


ENGINE = SearchEngine(
    name="pure",
    parts=prepare,
    probe=_probe,
    slice_work=200,
    strategies=strategies(DepthFirst, PossibleStates, LookaheadSearch, TimelySearch),
)
