"""Notices what cannot be simulated, before it has any effect. `native` does the same for code that is not Python.

This runs inside the application's process in virtual time. Real connections, child processes, real waits and signal
timers would escape the simulation, so they end the run with a message. A write to a file outside the run's directory is
only reported, because several runs at once would share that file.
"""

import os
import select
import selectors
import signal
import socket
import ssl
import sys
from collections.abc import Callable
from typing import Any, NoReturn

from . import channel, frames, listeners, unsupported
from .connections import broker_at, other_service
from .patching import original, redirect, set_attribute
from .scheduler import scheduler

#: By package, what it means if that blocks on a socket or waits for several.
_LIBRARIES = {
    "kafka": unsupported.THREADED_CLIENT.with_detail("kafka-python"),
    **{name: unsupported.OTHER_LOOP.with_detail(name) for name in ("trio", "gevent", "eventlet", "twisted", "curio")},
}
#: These modules of Python run a program to learn about the machine.
_ASK_THE_SYSTEM = ("ctypes.util", "platform", "uuid")
_PROCESS_EVENTS = ("subprocess.Popen", "os.fork", "os.forkpty", "os.posix_spawn", "os.system")


def install(can_simulate_sqlite: bool) -> None:
    """Install the hooks that notice real connections, child processes and other things that cannot be simulated."""
    hooks: dict[str, Callable[..., None]] = {
        **dict.fromkeys(("socket.connect", "socket.sendto"), _on_connect),
        **dict.fromkeys(_PROCESS_EVENTS, _on_process),
        "open": _on_open,
        "sqlite3.connect": lambda path: _on_database(path, can_simulate_sqlite),
    }
    sys.addaudithook(lambda event, arguments: hooks[event](*arguments) if event in hooks else None)
    listeners.install(_on_wait)
    _watch_waiting()
    for timer in (signal.alarm, signal.setitimer):
        redirect(timer, lambda *_: _refuse(unsupported.SIGNAL_TIMER))


def refuse_open_connections() -> None:
    """Make a fork refuse to send on the real connections that it has inherited.

    The sockets of a `socketpair` stay usable. They are recognised by having no peer address.
    """

    def watched(send: Callable[..., Any]) -> Callable[..., Any]:
        def sending(sock: socket.socket, *given: Any) -> Any:
            if address := sock.getpeername():
                _on_connect(sock, address)
            return send(sock, *given)

        return sending

    for kind in (socket.socket, ssl.SSLSocket):
        for method in ("send", "sendall"):
            set_attribute(kind, method, watched(getattr(kind, method)))


def _refuse(what: unsupported.Unsupported) -> NoReturn:
    packages = [module.partition(".")[0] for module in frames.calling_modules()]
    scheduler.refuse(next((_LIBRARIES[package] for package in packages if package in _LIBRARIES), what))


def _asks_the_system() -> bool:
    return any(module in _ASK_THE_SYSTEM for module in frames.calling_modules())


def _on_connect(_: socket.socket, address: Any) -> None:
    host, port = address[:2] if isinstance(address, tuple) else (address, None)
    _refuse(other_service(host, port) if broker_at(host) is None else unsupported.SOCKET_CLIENT)


def _on_process(*_: object) -> None:
    if not _asks_the_system():
        _refuse(unsupported.CHILD_PROCESS)


def _on_wait() -> None:
    if not _asks_the_system():
        _refuse(unsupported.SELECT)


def _watch_waiting() -> None:
    """Refuse a real `select` or `poll`, which would block outside virtual time.

    Python's `selectors` tries each of these functions when it is imported, which has happened by now.
    """

    def watched(real: Callable[..., Any]) -> Callable[..., Any]:
        return lambda *given: real(*given) if _asks_the_system() else _refuse(unsupported.SELECT)

    set_attribute(selectors.PollSelector, "_selector_cls", staticmethod(original(select.poll)))
    redirect(select.poll, watched(original(select.poll)))
    for name in ("epoll", "kqueue"):
        if hasattr(select, name):
            kind = getattr(select, name)
            method = "poll" if name == "epoll" else "control"
            set_attribute(kind, method, watched(getattr(kind, method)))


_reported: set[str] = set()


def _on_open(path: Any, _: object, flags: int) -> None:
    """Note a file that is opened for writing, because parallel runs may share it.

    An exclusive creation does not count: temporary files and new bytecode have unique names.
    """
    if flags & (os.O_WRONLY | os.O_RDWR) and not flags & os.O_EXCL and not isinstance(path, int):
        _note_file(os.fsdecode(path))


def _on_database(path: Any, can_simulate: bool) -> None:
    name = os.fsdecode(path)
    if not can_simulate and os.environ.get("FENCEPOST_INSTANCE", "0") != "0":
        scheduler.refuse(unsupported.HIDDEN_SQLITE)
    if name and ":memory:" not in name and "mode=memory" not in name:
        _note_file(name.removeprefix("file:").partition("?")[0] if name.startswith("file:") else name)


def _note_file(name: str) -> None:
    path, run_directory = os.path.abspath(name), os.path.join(os.environ.get("FENCEPOST_RUN_DIR", os.devnull), "")
    if path not in _reported and not path.startswith(("/dev/", "/proc/", run_directory)) and not os.path.isdir(path):
        _reported.add(path)
        scheduler.tell(channel.SHARED_FILE, path)
