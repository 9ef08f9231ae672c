"""The handlers of Kafka's requests, one module for each request or small family. Each declares its own with `api`.

A handler translates a request to the model's requests, and their responses back. Every decision that involves
replication or a coordinator is the model's. The handlers add what the model leaves out: encodings, versions, the
validation of arguments, and lookups in a broker's metadata. Errors that only real clients can get are written as text.
"""

import importlib
import pkgutil
from types import ModuleType

from fencepost.harness.wire.broker.api import APIS as APIS


def check_declared(module: ModuleType) -> None:
    """Raise ImportError if a module declares no request, or has a function named `handle...` that is not declared."""
    declared = [api.handle for api in APIS.values() if api.handle.__module__ == module.__name__]
    forgotten = [
        name for name, handler in vars(module).items() if name.startswith("handle") and handler not in declared
    ]
    if forgotten or not declared:
        raise ImportError(f"{module.__name__}: declare {', '.join(forgotten) or 'its handler'} with @api")


for _found in pkgutil.iter_modules(__path__, f"{__name__}."):
    check_declared(importlib.import_module(_found.name))
