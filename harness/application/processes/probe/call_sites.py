"""Reports from which lines of the user's code a Python program polls, sends, commits and calls its dependencies.

It wraps the libraries' methods in place, so that their classes stay the same. It is loaded by its path, into any
Python 3.8 or newer.
"""

import contextlib
import functools
import gc
import os
import sys
from typing import Any

_CONSUMER = {"fetch": "poll consume getone getmany __next__", "commit": "commit commit_async store_offsets"}
_PRODUCER = {"write": "produce send", "commit": "send_offsets_to_transaction commit_transaction"}
_CURSOR = {"call": "execute executemany commit fetch fetchrow fetchval"}
#: Module -> class -> what its methods do.
_OF_KAFKA = {
    "confluent_kafka": {"Consumer": _CONSUMER, "Producer": _PRODUCER},
    "kafka": {"KafkaConsumer": _CONSUMER, "KafkaProducer": _PRODUCER},
    "aiokafka": {"AIOKafkaConsumer": _CONSUMER, "AIOKafkaProducer": _PRODUCER},
}
_OF_DEPENDENCIES = {
    "psycopg": dict.fromkeys(("Cursor", "AsyncCursor", "Connection", "AsyncConnection"), _CURSOR),
    "psycopg2.extensions": dict.fromkeys(("cursor", "connection"), _CURSOR),
    "asyncpg": {"Connection": _CURSOR},
    "http.client": {"HTTPConnection": {"call": "endheaders"}},
    "httpx": {"Client": {"call": "send"}, "AsyncClient": {"call": "send"}},
    "redis": {"Redis": {"call": "execute_command"}},
    "pymysql.cursors": {"Cursor": _CURSOR},
    "asyncio": {"StreamWriter": {"call": "write"}},
}
_NOT_OWN = (os.path.dirname(os.__file__), os.path.realpath(__file__).rpartition("/harness/")[0] + "/harness/", "<")
_COROUTINE, _FRAMES = 0x80, 2


@functools.lru_cache(maxsize=4096)
def _is_own(path: str) -> bool:
    return not ("-packages/" in path or path.startswith(_NOT_OWN) or os.path.realpath(path).startswith(_NOT_OWN))


class CallSites:
    """An import hook. `report` gets what a call does, its topic and its place, whenever that place has changed."""

    def __init__(self, report: Any, has_dependencies: bool) -> None:
        self._report = report
        self._last: dict[tuple[str, str], str] = {}
        self._waiting = {**_OF_KAFKA, **(_OF_DEPENDENCIES if has_dependencies else {})}
        self._is_finding = False
        for name in [one for one in self._waiting if one in sys.modules]:
            self._wrap_module(sys.modules[name])
        sys.meta_path.insert(0, self)

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> Any:
        if name not in self._waiting or self._is_finding:
            return None
        self._is_finding = True  # another hook may ask all others in turn
        try:
            specs = (one.find_spec(name, path, target) for one in sys.meta_path if hasattr(one, "find_spec"))
            spec: Any = next(filter(None, specs), None)
        finally:
            self._is_finding = False
        if spec is not None and hasattr(spec.loader, "__dict__") and hasattr(spec.loader, "exec_module"):
            spec.loader.exec_module = functools.partial(self._load, spec.loader.exec_module)
        return spec

    def _load(self, execute: Any, module: Any) -> None:
        execute(module)
        self._wrap_module(module)

    def _wrap_module(self, module: Any) -> None:
        for name, acts in self._waiting.pop(module.__name__, {}).items():
            owner = vars(module).get(name)
            for act, methods in acts.items():
                for method in [one for one in methods.split() if isinstance(owner, type) and one in vars(owner)]:
                    _set_method(owner, method, self._wrapped(vars(owner)[method], act))

    def _wrapped(self, method: Any, act: str) -> Any:
        def wrapper(*arguments: Any, **keywords: Any) -> Any:
            self._note(act, arguments, keywords)
            return method(*arguments, **keywords)

        async def coroutine(*arguments: Any, **keywords: Any) -> Any:
            self._note(act, arguments, keywords)
            return await method(*arguments, **keywords)

        chosen = coroutine if getattr(getattr(method, "__code__", None), "co_flags", 0) & _COROUTINE else wrapper
        chosen.__code__ = chosen.__code__.replace(co_name=method.__name__)  # for tracebacks and stack dumps
        return functools.wraps(method)(chosen)

    def _note(self, act: str, arguments: Any, keywords: Any) -> None:
        frame: Any = sys._getframe(2)
        places: list[str] = []
        while frame is not None and len(places) < _FRAMES:
            if _is_own(path := frame.f_code.co_filename):
                places.append(f"{os.path.basename(path)}:{frame.f_lineno}")
            elif "/aiokafka/" in path and act == "call" and not places:
                return
            elif places:
                break
            frame = frame.f_back
        topic = str(keywords.get("topic", *arguments[1:2])) if act == "write" else ""
        if (place := " from ".join(places)) != self._last.get((act, topic), ""):
            self._last[act, topic] = place
            self._report(act, topic, place)


def _set_method(owner: Any, name: str, value: Any) -> None:
    """Like `setattr`, also for a class that is written in C."""
    try:
        setattr(owner, name, value)
    except TypeError:
        with contextlib.suppress(ImportError, AttributeError):
            import ctypes

            modified = ctypes.pythonapi.PyType_Modified
            gc.get_referents(vars(owner))[0][name] = value
            modified(ctypes.py_object(owner))
