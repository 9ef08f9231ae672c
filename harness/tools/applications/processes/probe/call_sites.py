"""Reports from which lines of the user's code a Python program polls, sends, commits and calls its dependencies.

It wraps the libraries' methods in place, so that their classes stay the same. It is loaded by its path, into any
Python 3.8 or newer. It also reports each seek, the end of a thread that has polled, a producer that is never
polled, and that the program decodes the JSON of Fencepost's bad records.
"""

import contextlib
import functools
import gc
import os
import sys
import threading
import time
from typing import Any

_CONSUMER = {
    "fetch": "poll consume getone getmany __next__",
    "commit": "commit commit_async store_offsets",
    "seek": "seek",
}
_PRODUCER = {"write": "produce send", "commit": "send_offsets_to_transaction commit_transaction"}
_CURSOR = {"call": "execute executemany commit fetch fetchrow fetchval"}
#: Module -> class -> what its methods do.
_OF_KAFKA = {
    "confluent_kafka": {"Consumer": _CONSUMER, "Producer": {**_PRODUCER, "serve": "poll flush"}},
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
_OF_PARSERS = {"json.decoder": {"JSONDecoder": {"parse": "decode"}}}
_NOT_OWN = (os.path.dirname(os.__file__), os.path.realpath(__file__).rpartition("/harness/")[0] + "/harness/", "<")
_COROUTINE, _FRAMES = 0x80, 2
#: What it reports beside the places of calls.
SEEK = "seek"
THREAD_END = "thread-end"
QUEUE_GROWS = "queue-grows"
QUEUE_SERVED = "queue-served"
PARSE = "parse"
_MOST_SEEKS = 10_000
#: A producer is reported if it has not been polled for so many records, and for so long.
_UNPOLLED_RECORDS = 20
_UNPOLLED_S = 3


@functools.lru_cache(maxsize=4096)
def _is_own(path: str) -> bool:
    return not ("-packages/" in path or path.startswith(_NOT_OWN) or os.path.realpath(path).startswith(_NOT_OWN))


class _ThreadEnd:
    """Reports the end of a thread. It lives in the thread's local storage, and so is destroyed with it."""

    def __init__(self, report: Any) -> None:
        self._report = report
        self._pid = os.getpid()

    def __del__(self) -> None:
        with contextlib.suppress(Exception):  # the interpreter may be ending
            if os.getpid() == self._pid and not sys.is_finalizing():
                self._report(THREAD_END, "", "")


class Queues:
    """Watches the producers of confluent-kafka, which keep each record until a poll takes its delivery report."""

    def __init__(self, report: Any) -> None:
        self._report = report
        self._first_s: dict[int, float] = {}
        self._served: set[int] = set()
        self._reported: dict[int, tuple[str, str]] = {}

    def on_write(self, producer: Any, topic: str, location: str) -> None:
        key = id(producer)
        if key in self._served or key in self._reported:
            return
        now_s = time.monotonic()
        if now_s - self._first_s.setdefault(key, now_s) >= _UNPOLLED_S and len(producer) >= _UNPOLLED_RECORDS:
            self._reported[key] = topic, location
            self._report(QUEUE_GROWS, topic, location)

    def on_poll(self, producer: Any) -> None:
        self._served.add(id(producer))
        if reported := self._reported.pop(id(producer), None):
            self._report(QUEUE_SERVED, *reported)


class CallSites:
    """An import hook that wraps the methods of client libraries, to find the user's lines that call them.

    `report` gets the kind of a call, its topic and its source line, whenever that line has changed.
    """

    def __init__(self, report: Any, has_dependencies: bool, sees_threads: bool = False) -> None:
        self._report = report
        self._of_thread = threading.local() if sees_threads else None
        self._queues = Queues(report)
        self._seeks = 0
        self._has_polled = False
        self._last: dict[tuple[str, str], str] = {}
        self._waiting = {**_OF_KAFKA, **_OF_PARSERS, **(_OF_DEPENDENCIES if has_dependencies else {})}
        self._is_finding = False
        for name in [module_name for module_name in self._waiting if module_name in sys.modules]:
            self._wrap_module(sys.modules[name])
        sys.meta_path.insert(0, self)

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> Any:
        if name not in self._waiting or self._is_finding:
            return None
        self._is_finding = True  # another hook may ask all others in turn
        try:
            specs = (finder.find_spec(name, path, target) for finder in sys.meta_path if hasattr(finder, "find_spec"))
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
                for method in [
                    method for method in methods.split() if isinstance(owner, type) and method in vars(owner)
                ]:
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
        if act == PARSE:
            if arguments[1:2] == ("{}",) and self._has_polled and (act, "") not in self._last:
                self._last[act, ""] = ""
                self._report(act, "", "")
            return
        self._has_polled |= act == "fetch"
        if act in ("serve", "commit"):  # the commit of a transaction flushes
            self._queues.on_poll(arguments[0])
        if act == "serve":
            return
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
        location = " from ".join(places)
        if act == SEEK:
            self._note_seek([*arguments[1:], *keywords.values()], location)
        elif location != self._last.get((act, topic), ""):
            self._last[act, topic] = location
            self._report(act, topic, location)
        if act == "write" and hasattr(arguments[0], "__len__"):
            self._queues.on_write(arguments[0], topic, location)
        elif act == "fetch" and self._of_thread is not None and not hasattr(self._of_thread, "end"):
            self._of_thread.end = _ThreadEnd(self._report)

    def _note_seek(self, arguments: Any, location: str) -> None:
        self._seeks += 1
        if self._seeks <= _MOST_SEEKS:
            with contextlib.suppress(AttributeError, IndexError):  # the library has its own error for that
                partition = arguments[0]
                offset = arguments[1] if arguments[1:] else partition.offset
                self._report(SEEK, f"offset {offset} of {partition.topic}-{partition.partition}", location)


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
