"""The adaptor for a user's own system, its calls, and their outcomes.

    class Store(System):
        def start(self): self.store = ReplicatedStore()
        def stop(self): self.store.close()
        def invoke(self, client, f, argument): return getattr(self.store, f)(argument)

    exercise(Store(), [[Call(0, "put", ("x", "1"))], [Call(0, "put", ("x", "2")), Call(1, "get", "x")]])

An exception from a call means:

- `Refused`: the call certainly had no effect. It is left out of the history.
- `Unclear`, or a type in `System.unclear`: the call is indeterminate.
- Any other: a bug in the adaptor or in the system. It is raised again.
"""

from collections.abc import Sequence
from copy import deepcopy
from typing import Any, NamedTuple

#: A fault that raises one of these did not reach the system: wrong path, no process or no permission.
_NOT_REACHED = (FileNotFoundError, NotADirectoryError, PermissionError, ProcessLookupError)


class Refused(Exception):
    """Raised by `invoke`: the call was refused and certainly had no effect."""


class Unclear(Exception):
    """Raised by `invoke`: the call is indeterminate. It may or may not have taken effect."""


class System:
    """The adaptor for a system under test. Override `invoke`, and `start` and `stop` if needed.

    unclear: the exceptions that make a call indeterminate. The default covers broken connections and timeouts.
    faults: the functions that act on the system instead of using it, such as stopping a replica. They are invoked like
    other functions, but are not checked. A test fails unless it injects each of them.
    blocking: the functions that may wait for ever without a fault, such as taking from an empty queue.
    """

    unclear: tuple[type[Exception], ...] = (OSError,)
    faults: Sequence[str] = ()
    blocking: Sequence[str] = ()

    def start(self) -> Any:
        """Start the system in its initial state. Called before each plan."""

    def stop(self) -> Any:
        """Stop the system. Called after each plan, even after an exception or a failed `start`."""

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        """Perform one operation for a client and return its result, which must be plain data or hashable.

        This may be a generator function. Other clients can then run at each `yield` (see `Interleaving`). In a plan of
        rounds, each call runs in its own thread. If this is `async`, the calls of a plan of rounds share one event
        loop, as do an `async` `start` and `stop`.
        """
        raise NotImplementedError

    def why_down(self) -> str | None:
        """Return a text such as "the server has exited with 1" if the system no longer runs, and otherwise None.

        Called before each fault and before `stop`. The test fails unless an earlier fault explains it.
        """
        return None


class Call(NamedTuple):
    """One call of a plan: a client's number, the function, and its argument (hashable)."""

    client: int
    f: str
    argument: Any = None

    def __repr__(self) -> str:
        """Return Python code that creates this call."""
        argument = "" if self.argument is None else f", {self.argument!r}"
        return f"Call({self.client}, {self.f!r}{argument})"

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        """Make Hypothesis and IPython print `repr`."""
        printer.text(repr(self))


class CallOutcome(NamedTuple):
    """How a call ended.

    known: False if it is indeterminate.
    kept: whether it belongs in the history.
    why: the reason if it was refused or is indeterminate.
    reached: False if a fault cannot have been injected.
    has_no_listener: the connection was refused.
    is_blocked: the call never ended.
    """

    known: bool
    kept: bool
    result: Any = None
    why: str = ""
    reached: bool = True
    has_no_listener: bool = False
    is_blocked: bool = False


def answered(result: Any) -> CallOutcome:
    """Return the outcome of a call that returned. Lists and maps are copied, because the system may change them."""
    try:
        hash(result)
    except TypeError:
        result = deepcopy(result)
    return CallOutcome(known=True, kept=True, result=result)


def outcome_of(system: System, error: Exception) -> CallOutcome:
    """Return the outcome of a call that raised this error. An unexpected error is raised again."""
    why, has_no_listener = str(error) or type(error).__name__, _is_refused_connection(error)
    if isinstance(error, Refused):
        return CallOutcome(known=True, kept=False, why=why, has_no_listener=has_no_listener)
    if isinstance(error, (Unclear, *system.unclear)):
        reached = not has_no_listener and not isinstance(error, _NOT_REACHED)
        return CallOutcome(known=False, kept=True, why=why, reached=reached, has_no_listener=has_no_listener)
    raise error


def _is_refused_connection(error: BaseException | None) -> bool:
    """Whether the error is a refused connection, or wraps one as urllib, requests and most adaptors do."""
    seen: set[int] = set()
    # A timeout or a reset during the handling of a refusal comes from another attempt, which did connect.
    while error is not None and id(error) not in seen and not isinstance(error, ConnectionError | TimeoutError):
        seen.add(id(error))
        error = error.__cause__ or error.__context__
    return isinstance(error, ConnectionRefusedError)
