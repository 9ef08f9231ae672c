"""A verdict as tests get it."""

from fencepost.checkers.core.decision import VALID


class VerdictWord(str):
    """`valid`, `invalid` or `unknown`. Only the first is true, so that `assert run.verdict` checks the run."""

    __slots__ = ()

    def __bool__(self) -> bool:
        return self == VALID
