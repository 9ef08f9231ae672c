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
    """Replace the calls of a server.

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
    """A real port could not be shared by several instances, or by several runs at once."""
    real_bind, real_name = socket.socket.bind, socket.socket.getsockname

    def bind(own: socket.socket, address: Any) -> None:
        if own.type == socket.SOCK_STREAM and own.family in (socket.AF_INET, socket.AF_INET6):
            any_host, _, *rest = real_name(own)
            _addresses[own] = (address[0] or any_host, address[1] or _ANY_PORT, *rest)
        else:
            real_bind(own, address)

    set_attribute(socket.socket, "bind", bind)
    set_attribute(socket.socket, "getsockname", lambda own: _addresses.get(own) or real_name(own))
    set_attribute(socket.socket, "listen", lambda own, *_: _listening.add(own))
    set_attribute(socket.socket, "accept", _accept)


def _accept(own: socket.socket) -> NoReturn:
    if own.gettimeout() == 0:
        raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))
    if _is_server(own):
        _wait([own], own.gettimeout())
    if _is_server(own):
        raise TimeoutError("timed out")
    raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))


def _select(selector: selectors.BaseSelector, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
    keys, events = selector.get_map(), (selectors.EVENT_READ, selectors.EVENT_WRITE)
    readers, writers = ([key.fd for key in keys.values() if key.events & event] for event in events)
    ready = select.select(readers, writers, [], timeout and max(0, timeout))[:2]
    return [(keys[one], event) for event, descriptors in zip(events, ready, strict=True) for one in descriptors]


def _is_server(file: Any) -> bool:
    descriptor = file if isinstance(file, int) else file.fileno()
    return descriptor >= 0 and any(one.fileno() == descriptor for one in _listening)


def _wait(readers: list[Any], timeout_s: float | None) -> list[Any]:
    """Return the readable files that are no servers; none after the timeout, or if the servers were closed."""
    end_us, others = scheduler.deadline_us(timeout_s), [one for one in readers if not _is_server(one)]
    while any(map(_is_server, readers)):
        ready: list[Any] = _real_select(others, [], [], 0)[0]
        if ready or (end_us is not None and scheduler.now_us >= end_us):
            return ready
        look_us = scheduler.now_us + _LOOK_US
        scheduler.block(look_us if end_us is None else min(end_us, look_us))
    return []
