"""The three verdicts. Each is a plain string at run time; its type lets mypy reject a misspelt one."""

from typing import Final, Literal, cast, get_args

Verdict = Literal["valid", "invalid", "unknown"]
VERDICTS: tuple[Verdict, ...] = get_args(Verdict)
VALID: Final = "valid"
INVALID: Final = "invalid"
UNKNOWN: Final = "unknown"

#: The verdict of one checker, scenario or case. Such a part may not apply, or may not have been run.
PartVerdict = Literal[Verdict, "not-applicable", "not-run"]
NOT_APPLICABLE: Final = "not-applicable"
NOT_RUN: Final = "not-run"


class VerdictWord(str):
    """The verdict of a public result. Only `valid` is true, so that `assert run.verdict` checks the run."""

    __slots__ = ()

    def __bool__(self) -> bool:
        return self == VALID


def verdict_word(verdict: Verdict) -> Verdict:
    """Return the verdict as a `VerdictWord`."""
    return cast("Verdict", VerdictWord(verdict))
