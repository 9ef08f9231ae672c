"""Names an option in a message as its reader would type it: as a command-line flag, or as an argument in a test.

    f"give a longer {flags.RECOVER_WITHIN}"

This gives `--recover-within`, or `recover_within=` inside `spelled_for(Interface.TEST)`. An f-string chooses between
the two at once. Some messages are built before it is known who will read them, for example on import or in the
cluster's thread. Build those with `+`: the result is again a `Phrase`, so the choice is left until it is formatted.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from enum import IntEnum
from operator import add


class Interface(IntEnum):
    """How the reader of a message has called Fencepost."""

    COMMAND_LINE = 0
    #: With `LiveCluster` or a fixture.
    TEST = 1
    #: With `virtual_cluster.run`.
    COROUTINE = 2


_interface = ContextVar("interface", default=Interface.COMMAND_LINE)


@contextmanager
def spelled_for(interface: Interface) -> Iterator[None]:
    """Within this block and this thread, make each `Phrase` name options as the users of `interface` write them."""
    token = _interface.set(interface)
    try:
        yield
    finally:
        _interface.reset(token)


class Phrase(str):
    """A string that is worded differently for users of the command line, of pytest and of `virtual_cluster.run`.

    Example: `ALLOW` is "--allow" on the command line, and "allow=" in a test. An f-string or `format` gives the wording
    that `spelled_for` has selected. In any other use, such as a comparison or JSON, the string has the command line's
    wording.
    """

    _spellings: tuple[str, ...]

    @classmethod
    def of(cls, typed: str, in_test: str, in_coroutine: str | None = None) -> Phrase:
        phrase = cls(typed)
        phrase._spellings = typed, in_test, in_coroutine or in_test
        return phrase

    def __format__(self, specification: str) -> str:
        return format(self._spellings[_interface.get()], specification)

    def __str__(self) -> str:
        return self  # so that `str(error)` keeps the spellings

    def __add__(self, other: str) -> Phrase:
        endings = other._spellings if isinstance(other, Phrase) else (other,) * len(Interface)
        return Phrase.of(*map(add, self._spellings, endings, strict=False))

    def __radd__(self, other: str) -> Phrase:
        return Phrase.of(other, other) + self


ALLOW = Phrase.of("--allow", "allow=")
OAUTH = Phrase.of("--oauth", "oauth=True")
TOKEN_LIFETIME = Phrase.of("--token-lifetime", "token_lifetime")
CLIENT_CERTS = Phrase.of("--client-certs", "client_certs=True")
DURATION = Phrase.of("--duration", "duration in @pytest.mark.fencepost")
INPUT_IDS = Phrase.of("--input-ids", "input_ids=")
KEY = Phrase.of("--key", "key=")
NO_RECORDS = Phrase.of("--no-records", "records=False")
OUTPUT_IDS = Phrase.of("--output-ids", "output_ids=")
PIPELINE = Phrase.of("--pipeline", "pipelines=")
RECOVER_WITHIN = Phrase.of("--recover-within", "recover_within=")
RESTARTS = Phrase.of("--restarts", "restarts=")
STORE = Phrase.of("--store", "--fencepost-store")
TIMEOUT = Phrase.of("--timeout", "timeout=")
TLS = Phrase.of("--tls", "tls=True")
UNTIL_CAUGHT_UP = Phrase.of("--until-caught-up", "wait_until_caught_up()", "until_caught_up=True")
USER = Phrase.of("--user", "users=")
USER_AND_PASSWORD = Phrase.of("--user NAME:PASSWORD", "users=")
VERIFY = Phrase.of("--verify", "verify=")
# A test has no argument for these.
A_DURATION = Phrase.of("a --duration", "an end of its own")
A_SCHEDULE = Phrase.of("a --schedule file", "a fault")
SCHEDULE_HINT = Phrase.of(" (--schedule)", "")
SETUP = Phrase.of("--setup", "the test")


def allow(what: str, topic: str = "") -> Phrase:
    """Return the option that accepts this damage, in one topic or in all."""
    value = f"{what}:{topic}" if topic else what
    return Phrase.of(f"--allow {value}", f'allow=["{value}"]')


def expect(what: str) -> Phrase:
    """Return the option that expects these outputs of a pipeline."""
    return Phrase.of(f"--expect {what}", f'expect="{what}"')


def pipeline(topics: str) -> Phrase:
    """Return the option that declares the pipeline INPUT:OUTPUT."""
    return Phrase.of(f"--pipeline {topics}", f'pipelines=["{topics}"]')
