"""Fakes the servers that an application starts outside asyncio, such as a thread that serves metrics.

This runs inside the application's process in virtual time, where a real wait would stop the simulation. `bind` and
`listen` only note a TCP socket, and open no port. `accept`, and a `select` that includes such a socket, wait in virtual
time (`scheduler.block`). So the server seems to run, and nobody ever connects.
"""

import errno
import os
import select
import selectors
import socket
from collections.abc import Callable, Iterable
from typing import Any, NoReturn
from weakref import WeakKeyDictionary, WeakSet

from .patching import original, redirect, set_attribute
from .scheduler import scheduler

#: What a server gets that asks for any free port.
_ANY_PORT = 49_152
#: A server may also wait for a pipe, through which another thread stops it. It looks that often.
_LOOK_US = 500_000

_addresses = WeakKeyDictionary[socket.socket, tuple[Any, ...]]()
_listening = WeakSet[socket.socket]()
_real_select = original(select.select)


def install(on_other_wait: Callable[[], None]) -> None:
    """Replace `bind`, `listen`, `accept` and `select`, so that an application's servers open no real port.

    on_other_wait: is called before a real wait that includes no server.
    """
    _replace_sockets()

    def waiting(readers: Iterable[Any], writers: Iterable[Any], errors: Iterable[Any], timeout_s: Any = None) -> Any:
        readers = list(readers)
        if any(map(_is_server, readers)):
            return _wait(readers, timeout_s), [], []
        on_other_wait()
        return _real_select(readers, writers, errors, timeout_s)

    redirect(select.select, waiting)
    # `socketserver` uses the first. These then wait in `select.select` too.
    for kind in (selectors.PollSelector, selectors.DefaultSelector):
        set_attribute(kind, "select", _select)


def _replace_sockets() -> None:
    """Make `bind` and `listen` on a TCP socket only note its address.

    A real port could not be shared by several instances, or by several runs at once.
    """
    real_bind, real_name = socket.socket.bind, socket.socket.getsockname

    def bind(sock: socket.socket, address: Any) -> None:
        if sock.type == socket.SOCK_STREAM and sock.family in (socket.AF_INET, socket.AF_INET6):
            any_host, _, *rest = real_name(sock)
            _addresses[sock] = (address[0] or any_host, address[1] or _ANY_PORT, *rest)
        else:
            real_bind(sock, address)

    set_attribute(socket.socket, "bind", bind)
    set_attribute(socket.socket, "getsockname", lambda sock: _addresses.get(sock) or real_name(sock))
    set_attribute(socket.socket, "listen", lambda sock, *_: _listening.add(sock))
    set_attribute(socket.socket, "accept", _accept)


def _accept(sock: socket.socket) -> NoReturn:
    if sock.gettimeout() == 0:
        raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))
    if _is_server(sock):
        _wait([sock], sock.gettimeout())
    if _is_server(sock):
        raise TimeoutError("timed out")
    raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))


def _select(selector: selectors.BaseSelector, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
    keys, events = selector.get_map(), (selectors.EVENT_READ, selectors.EVENT_WRITE)
    readers, writers = ([key.fd for key in keys.values() if key.events & event] for event in events)
    ready = select.select(readers, writers, [], timeout and max(0, timeout))[:2]
    return [
        (keys[descriptor], event)
        for event, descriptors in zip(events, ready, strict=True)
        for descriptor in descriptors
    ]


def _is_server(file: Any) -> bool:
    descriptor = file if isinstance(file, int) else file.fileno()
    return descriptor >= 0 and any(listener.fileno() == descriptor for listener in _listening)


def _wait(readers: list[Any], timeout_s: float | None) -> list[Any]:
    """Wait in virtual time for a `select` that includes a fake server, and return the other files that are readable."""
    end_us, others = scheduler.deadline_us(timeout_s), [reader for reader in readers if not _is_server(reader)]
    while any(map(_is_server, readers)):
        ready: list[Any] = _real_select(others, [], [], 0)[0]
        if ready or (end_us is not None and scheduler.now_us >= end_us):
            return ready
        look_us = scheduler.now_us + _LOOK_US
        scheduler.block(look_us if end_us is None else min(end_us, look_us))
    return []
