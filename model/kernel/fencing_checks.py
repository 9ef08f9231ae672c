"""Counts how often each fencing check of the model refuses something. A check that never does was not tested.

A fencing check is a method of a component that compares epochs, and returns True or an error code to refuse. It is
marked with `@fencing_check`.
"""

from collections import Counter
from collections.abc import Callable
from typing import Any


def fencing_check[Check: Callable[..., Any]](method: Check) -> Check:
    """Mark a component's method as a fencing check, so that a campaign reports it if it never refuses anything."""
    vars(method)["is_fencing_check"] = True
    return method


def _checks_of(component: type) -> dict[str, str]:
    """Return method -> the name of its check in results, such as `raft.core.is_stale_epoch`."""
    return {
        method: f"{owner.__module__.removeprefix('fencepost.model.')}.{method}"
        for owner in reversed(component.__mro__)
        for method, member in vars(owner).items()
        if getattr(member, "is_fencing_check", False)
    }


def counting_refusals(component: type, patched: type, refusals: Counter[str]) -> type:
    """Return a class that behaves like `patched`, which is the component with the run's bugs.

    refusals: gets each check of the component at once, and then counts its refusals.
    """
    checks = _checks_of(component)
    if not checks:
        return patched
    refusals.update(dict.fromkeys(checks.values(), 0))
    methods = {method: _counted(getattr(patched, method), name, refusals) for method, name in checks.items()}
    return type(patched.__name__, (patched,), {"__slots__": (), **methods})


def _counted(check: Callable[..., Any], name: str, refusals: Counter[str]) -> Callable[..., Any]:
    def counted(*arguments: Any, **named: Any) -> Any:
        if refusal := check(*arguments, **named):
            refusals[name] += 1
        return refusal

    return counted
