"""A depth-first search with lookahead and restarts, for histories with high concurrency and many values.

It backtracks as soon as `Lookahead` shows that a configuration must fail. If it still makes no progress, the wrong move
was probably made long ago, so it does not try all recent alternatives. Instead it restarts from a checkpoint and
randomizes some moves. The first few restarts use the latest checkpoint; later ones go further back. The search is
incomplete, so it can only accept a history or give up.

The search looks for a linearization, and walks from one operation's return to the next; `place` is the number of the
current return. A configuration is the object's state with the pending operations that are linearized, and a move
linearizes one more. `Lookahead` rejects a move that, for example, overwrites a value that a later read still needs.
"""

from collections.abc import Iterator

from fencepost.checkers.linearizability.pure.depth_first import DepthFirst
from fencepost.checkers.linearizability.pure.expansion import Configuration
from fencepost.checkers.linearizability.pure.lookahead import Lookahead
from fencepost.checkers.linearizability.pure.preparation import Part
from fencepost.checkers.linearizability.search.interface import SearchStatus, Steps

#: The number of returns between two checkpoints.
_SPAN = 32
#: The search restarts after this many configurations without progress.
_PATIENCE = 64
#: The most restarts without progress, and the number of restarts after which their distance doubles.
_TRIES = 64
_TRIES_PER_DOUBLING = 4
#: After a restart, one expansion in `_ODDS` first tries one of the `_BEHIND` moves that follow the best move.
_ODDS = 4
_BEHIND = 3
#: This many lookups of a transition count as one explored configuration.
_LOOKUPS_PER_WORK = 16


class LookaheadSearch(DepthFirst):
    """A depth-first search with lookahead and restarts.

    `DepthFirst` runs the loop, and calls `_remember` at each visit, `_moves` to expand and `_next` to go on.
    `_steps` is a generator that pauses when the work `_spent` reaches the work `_allowed`.
    """

    def __init__(self, part: Part) -> None:
        super().__init__(part)
        self._lookahead = Lookahead(part, self._window)
        self._checkpoints: list[tuple[int, Configuration] | None] = [None] * (part.returns // _SPAN + 1)
        self._furthest_return = -1
        self._tries = 0
        self._restart_at = 0
        self._has_left = False  # whether it has abandoned untried moves; otherwise a restart cannot help
        self._random_state = 0

    def _steps(self) -> Steps:
        # First tabulate the model's transitions. That returns False if lookahead does not suit this model.
        learning = self._lookahead.learn()
        while True:
            try:
                self._spent += 1 + next(learning) // _LOOKUPS_PER_WORK + self._part.transitions.take_work()
            except StopIteration as stop:
                if not stop.value:
                    return SearchStatus.GAVE_UP
                break
            if self._spent >= self._allowed:
                yield
        progress = yield from super()._steps()
        while progress is SearchStatus.REJECTED:
            if not self._has_left or self._tries == _TRIES:
                return SearchStatus.GAVE_UP
            progress = yield from self._search_from(self._restart())
        return progress

    def _restart(self) -> Configuration:
        """Restart from a checkpoint."""
        spans_back = (1 << (self._tries // _TRIES_PER_DOUBLING)) - 1
        number = max(0, self._furthest_return // _SPAN - spans_back)
        kept = self._checkpoints[number]
        while kept is None:
            number -= 1
            kept = self._checkpoints[number]
        self._tries += 1
        place, configuration = kept
        self._restart_at = self.explored + _PATIENCE + 2 * (self._furthest_return - place)
        self._tried = {}
        self._window.go_to(place)
        return configuration

    def _remember(self, configuration: Configuration, entered: bool) -> bool:
        place = self._window.place
        if place > self._furthest_return:
            self._furthest_return = place
            self._restart_at = self.explored + _PATIENCE
            self._tries = 0
        is_new = super()._remember(configuration, entered)
        # `entered`: it has just arrived at this return. Each span keeps its earliest return as the checkpoint.
        if is_new and entered:
            kept = self._checkpoints[place // _SPAN]
            if kept is None or place <= kept[0]:
                self._checkpoints[place // _SPAN] = place, configuration
        return is_new

    def _next(self, stack: list[tuple[int, Iterator[Configuration]]]) -> Configuration | None:
        if stack and self.explored > self._restart_at:
            self._has_left = True
            return None
        return super()._next(stack)

    def _moves(self, configuration: Configuration) -> list[Configuration]:
        found = super()._moves(configuration)
        self._spent += len(found) // 4
        is_hopeless = self._lookahead.is_hopeless
        moves = [move for move in found if not is_hopeless(configuration, move)]
        if self._tries and len(moves) > 1 and self._next_random() % _ODDS == 0:
            moves.insert(0, moves.pop(1 + self._next_random() % min(_BEHIND, len(moves) - 1)))
        return moves

    def _next_random(self) -> int:
        """Return the next number of a fixed pseudo-random sequence (Knuth's MMIX linear congruential generator)."""
        self._random_state = (self._random_state * 6364136223846793005 + 1442695040888963407) % 2**64
        return self._random_state >> 33
