"""The built-in models for the linearizability check: sequential specifications of common objects.

Each module lists its models in `KINDS`, and is imported only when it is needed. See `base` for how to write your own.

>>> from fencepost.checkers.linearizability import models
>>> models.make_model("cas-register", initial=0)
Register(name='cas-register', initial=0, cas=True)

The checker seeks an order of the operations in which a model's `step` never returns `Inconsistent`. A model's `Reader`
converts each recorded call to an operation, or to None if the call proves nothing.
"""

from difflib import get_close_matches
from importlib import import_module
from typing import TYPE_CHECKING, Any

from fencepost.checkers.linearizability.models.base import SequentialModel
from fencepost.checkers.linearizability.models.by_key import ModelByKey
from fencepost.checkers.linearizability.models.kind import ModelKind
from fencepost.checkers.linearizability.operation import Model
from fencepost.histories.errors import InputError
from fencepost.histories.interpretation.initial import InitialByKey
from fencepost.histories.on_demand import OnDemand

if TYPE_CHECKING:
    from fencepost.checkers.linearizability.models.consumer_offset import ConsumerOffset
    from fencepost.checkers.linearizability.models.counter import Counter
    from fencepost.checkers.linearizability.models.element_set import ElementSet
    from fencepost.checkers.linearizability.models.key_value import KV, KeyValue
    from fencepost.checkers.linearizability.models.leader_lock import LeaderLock
    from fencepost.checkers.linearizability.models.locks import MUTEX, Mutex, ReentrantLock
    from fencepost.checkers.linearizability.models.log import Log
    from fencepost.checkers.linearizability.models.multi_register import MultiRegister
    from fencepost.checkers.linearizability.models.nondeterministic import AtLeastOnceLog, Choice, Nondeterministic
    from fencepost.checkers.linearizability.models.queues import FifoQueue, PriorityQueue, Stack
    from fencepost.checkers.linearizability.models.register import CAS_REGISTER, ETCD, REGISTER, Register
    from fencepost.checkers.linearizability.models.semaphore import Semaphore
    from fencepost.checkers.linearizability.models.unordered_queue import UnorderedQueue
    from fencepost.checkers.linearizability.models.versioned_register import VersionedRegister
    from fencepost.checkers.linearizability.models.znode import Znode

#: The module of each model, in the order in which they are listed.
_HOMES = {
    "register": "register",
    "cas-register": "register",
    "etcd": "register",
    "versioned-register": "versioned_register",
    "kv": "key_value",
    "versioned-kv": "versioned_kv",
    "etcd-requests": "etcd_requests",
    "multi-register": "multi_register",
    "mutex": "locks",
    "reentrant-lock": "locks",
    "semaphore": "semaphore",
    "counter": "counter",
    "set": "element_set",
    "fifo-queue": "queues",
    "priority-queue": "queues",
    "stack": "queues",
    "unordered-queue": "unordered_queue",
    "log": "log",
    "znode": "znode",
    "consumer-offset": "consumer_offset",
    "leader-lock": "leader_lock",
    "at-least-once-log": "nondeterministic",
    "s2-stream": "s2_stream",
}


def _load(name: str) -> ModelKind:
    kinds: tuple[ModelKind, ...] = import_module(f"{__name__}.{_HOMES[name]}").KINDS
    return next(kind for kind in kinds if kind.name == name)


#: Every model by its name.
MODELS = OnDemand(_HOMES, _load)


def __getattr__(name: str) -> Any:
    """Import the classes and instances of `__all__` when they are first used."""
    if name in __all__:
        for home in _HOMES.values():
            if hasattr(module := import_module(f"{__name__}.{home}"), name):
                return globals().setdefault(name, getattr(module, name))
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def make_model(name: str, initial: Any = None, whole: bool = False) -> Model:
    """Return the model with this name and initial value (plain data). With `whole`, all keys form one object.

    Raises InputError for an unknown name, or if the model does not support `initial` or `whole`.
    """
    kind = MODELS.get(name)
    if kind is None:
        near = get_close_matches(name, MODELS, n=1)
        hint = f"did you mean {near[0]!r}?" if near else f"there are {', '.join(MODELS)}"
        raise InputError(f"there is no model {name!r}: {hint}")
    if whole and kind.make_whole is None:
        raise InputError(f"{name} cannot be checked as a whole: each key is a separate object; remove --whole")
    try:
        if isinstance(initial, InitialByKey) and kind.make_whole is None:
            if name == "semaphore":  # its steps depend on the number of permits
                raise ValueError("semaphore needs the same number of permits for all keys; check them one by one")
            return ModelByKey({key: kind.make(value) for key, value in initial.items()}, kind.make())
        return (kind.make_whole if whole and kind.make_whole else kind.make)(initial)
    except ValueError as error:
        raise InputError(str(error)) from None


__all__ = [
    "CAS_REGISTER",
    "ETCD",
    "KV",
    "MODELS",
    "MUTEX",
    "REGISTER",
    "AtLeastOnceLog",
    "Choice",
    "ConsumerOffset",
    "Counter",
    "ElementSet",
    "FifoQueue",
    "KeyValue",
    "LeaderLock",
    "Log",
    "ModelKind",
    "MultiRegister",
    "Mutex",
    "Nondeterministic",
    "PriorityQueue",
    "ReentrantLock",
    "Register",
    "Semaphore",
    "SequentialModel",
    "Stack",
    "UnorderedQueue",
    "VersionedRegister",
    "Znode",
    "make_model",
]
