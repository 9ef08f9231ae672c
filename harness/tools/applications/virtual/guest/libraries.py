"""Patches the third-party libraries that would escape the simulation or make a run differ from its repetition.

This runs inside an application's process in virtual time. `_CHANGES` has a patch for each such module, which an import
hook applies right after the import.

`rebind` replaces an object in the globals of all modules, and `set_attribute` is a `setattr` that also works on native
types. `scheduler.refusing` returns a function that ends the run with a message about what cannot be simulated.
"""

import importlib.abc
import importlib.machinery
import sys
from collections.abc import Callable
from functools import partial
from types import ModuleType
from typing import Any

from . import unsupported
from .loop import VirtualLoop
from .patching import rebind, set_attribute
from .scheduler import scheduler


def _use_python_builder(name: str, module: ModuleType) -> None:
    """Make aiokafka build its batches in Python, because its compiled builder stamps records with the real time."""
    if (in_python := getattr(module, f"_{name}Py", None)) is not None:
        rebind({getattr(module, name): in_python})


def _hash_brokers_by_address(module: ModuleType) -> None:
    """Give aiokafka's brokers the same hash in every process.

    aiokafka chooses from a set of them. Their rack is None, whose hash differs between processes in Python 3.11.
    """
    set_attribute(module.BrokerMetadata, "__hash__", lambda broker: hash((broker.host, broker.port)))


def _refuse_clients(module: ModuleType) -> None:
    """Refuse to create a client of confluent-kafka, whose native threads cannot be simulated.

    The import alone is allowed, because libraries import the package in case they need it.
    """
    refuse = scheduler.refusing(unsupported.THREADED_CLIENT.with_detail("confluent-kafka"))
    for client in ("Producer", "Consumer", "_AdminClientImpl"):
        if hasattr(module, client):
            for method in ("__new__", "__init__"):
                set_attribute(getattr(module, client), method, refuse)


_CHANGES: dict[str, Callable[[ModuleType], None]] = {
    "aiokafka.record.default_records": partial(_use_python_builder, "DefaultRecordBatchBuilder"),
    "aiokafka.record.legacy_records": partial(_use_python_builder, "LegacyRecordBatchBuilder"),
    "aiokafka.structs": _hash_brokers_by_address,
    "confluent_kafka.cimpl": _refuse_clients,
    "uvloop": lambda module: rebind({module.Loop: VirtualLoop}),
    # It starts processes without an audit event.
    "multiprocessing.util": lambda module: set_attribute(
        module, "spawnv_passfds", scheduler.refusing(unsupported.CHILD_PROCESS)
    ),
}


class _Finder(importlib.abc.MetaPathFinder):
    """An import hook that patches a library for virtual time right after its import."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> Any:
        spec: Any = importlib.machinery.PathFinder.find_spec(name, path) if name in _CHANGES else None
        if spec is not None:
            execute = spec.loader.exec_module

            def execute_and_change(module: ModuleType) -> None:
                execute(module)
                _CHANGES[name](module)

            spec.loader.exec_module = execute_and_change
        return spec


def install() -> None:
    """Patch the libraries that are imported already for virtual time, and the others when they are imported."""
    for name, change in _CHANGES.items():
        if name in sys.modules:
            change(sys.modules[name])
    sys.meta_path.insert(0, _Finder())
