"""TCP proxies between the instances of an application and its dependencies.

They store none of the bytes, and need a protocol only to reject a call in it.

A *call* begins with the first bytes that a client sends after the
last answer on its connection, and the server's next bytes are its *answer*. The cluster decides the fate of each.

A dependency is a server beside Kafka, such as a database. The fault schedule lives in the simulated Kafka cluster, so
`_fate` reports each connect, call and answer to it, and learns whether to pass it on, delay it, or reset the connection
(`is_cut`).
"""

import asyncio
import contextlib
import itertools
import os
import socket
import threading
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus

from fencepost.harness.tools.applications.dependencies.call_log import CallLog
from fencepost.harness.tools.applications.dependencies.call_places import CallPlaces, Sizes
from fencepost.harness.tools.applications.dependencies.rejections import Dialogue, dialogue_for, http_refusal
from fencepost.harness.tools.applications.deployment.addresses import Address, Listener
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.real_time.network.proxies import break_connection
from fencepost.harness.wire.dependency_calls import Fate
from fencepost.harness.wire.recording import Kind
from fencepost.harness.wire.server import WireServer
from fencepost.histories.event import OK
from fencepost.histories.vocabulary import (
    AppCommit,
    AppFetch,
    DependencyAnswer,
    DependencyCall,
    DependencyConnect,
    DependencyStep,
)
from fencepost.nemesis.kinds.dependencies import CallProtocol

_READ_BYTES = 1 << 16
_CONNECT_S = 10
#: A lost answer is read until the server has been quiet for the first time, and at most for the second. A server may
#: begin to answer before it is done, and a reset could make it give up.
_QUIET_S, _LONGEST_ANSWER_S = 0.05, 5
#: A call of this size has data of the application, so its exact size says nothing about what it does.
_LONG_CALL_BYTES = 40


@dataclass(eq=False, slots=True)
class _Connection:
    """One TCP connection from an instance of the application to a dependency, through the proxy.

    is_calling: it has sent a call, whose answer has not begun.
    call_bytes: the size of that call, up to `_LONG_CALL_BYTES`.
    dialogue: None before its first bytes.
    """

    dependency: str
    instance: int
    number: int
    is_calling: bool = False
    call_bytes: int = 0
    dialogue: Dialogue | None = None


class DependencyProxies:
    """The TCP proxies that inject faults between an application and its dependencies, in one thread. Close it.

    unreachable: by dependency, why a connection to it has failed without a fault.
    places: by dependency and instance, which calls have lost an answer.
    """

    def __init__(self, server: ClusterServer, log: CallLog) -> None:
        self._log = log
        self._server = server
        self.unreachable: dict[str, str] = {}
        self._numbers = itertools.count(1)
        self._listeners: list[asyncio.Server] = []
        self._serving: set[asyncio.Task[None]] = set()
        self._waiting: set[_Connection] = set()
        self.places = defaultdict[tuple[str, int], CallPlaces](CallPlaces)
        #: How many events of the history `places` knows.
        self._events = 0
        self._loop = asyncio.SelectorEventLoop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="fencepost proxies", daemon=True)
        self._thread.start()

    @property
    def owes_answer(self) -> bool:
        """Whether an instance waits for a connection, or for the start of an answer. Any thread may ask."""
        return bool(self._waiting)

    def listen(self, dependency: str, address: Address, instance: int, listener: Listener) -> int:
        """Open the proxy for one instance, and return its port. Raises InputError."""
        family = socket.AF_INET6 if ":" in listener.host else socket.AF_INET
        accept = partial(self._accept, dependency, address, instance, bool(listener.port))
        opening = asyncio.start_server(accept, listener.host, listener.port, family=family)
        try:
            self._listeners.append(asyncio.run_coroutine_threadsafe(opening, self._loop).result())
        except (OSError, OverflowError) as error:
            raise listener.refusal(f"the proxy for {dependency}", error) from None
        return int(self._listeners[-1].sockets[0].getsockname()[1])

    def close(self) -> None:
        """Close all sockets. Do not hold the cluster's lock."""
        asyncio.run_coroutine_threadsafe(self._close(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    async def _close(self) -> None:
        for listener in self._listeners:
            listener.close()
        while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
            for task in self._serving:
                task.cancel()
            await asyncio.wait(tasks, timeout=_QUIET_S)

    def _accept(
        self,
        dependency: str,
        address: Address,
        instance: int,
        is_shared: bool,
        calls: asyncio.StreamReader,
        client: asyncio.StreamWriter,
    ) -> None:
        if is_shared and isinstance(self._server, WireServer):  # each service may have the fixed port in it
            with self._server.locked():
                instance = self._server.identify(client.get_extra_info("socket"), instance)
        connection = _Connection(dependency, instance, next(self._numbers))
        task = self._loop.create_task(self._serve(connection, address, calls, client))
        self._serving.add(task)
        task.add_done_callback(self._serving.discard)

    async def _serve(
        self, connection: _Connection, address: Address, calls: asyncio.StreamReader, client: asyncio.StreamWriter
    ) -> None:
        try:
            with _closing(client):
                self._waiting.add(connection)
                if self._fate(DependencyConnect, connection).is_cut:
                    raise ConnectionRefusedError
                answers, server = await self._connect(connection.dependency, address)
                self._waiting.discard(connection)
                with _closing(server):
                    async with asyncio.TaskGroup() as directions:
                        directions.create_task(self._pass_calls(connection, calls, server, client))
                        directions.create_task(self._pass_answers(connection, answers, client))
        except* OSError:
            pass  # both ends have got a reset
        finally:
            self._waiting.discard(connection)

    async def _connect(self, dependency: str, address: Address) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        try:
            async with asyncio.timeout(_CONNECT_S):
                return await asyncio.open_connection(address.host, address.port)
        except OSError as error:
            why = os.strerror(error.errno) if error.errno else "no connection"
            self.unreachable[dependency] = "unknown host" if isinstance(error, socket.gaierror) else why
            raise

    async def _pass_calls(
        self,
        connection: _Connection,
        calls: asyncio.StreamReader,
        server: asyncio.StreamWriter,
        client: asyncio.StreamWriter,
    ) -> None:
        while data := await calls.read(_READ_BYTES):
            dialogue = connection.dialogue = connection.dialogue or dialogue_for(data, is_of_server=False)
            protocol, passed = dialogue.follow(data), data
            begins_call = not connection.is_calling
            if begins_call:
                connection.is_calling, connection.call_bytes = True, min(len(data), _LONG_CALL_BYTES)
                self._waiting.add(connection)
            # In a pipeline of PostgreSQL, a statement can follow other messages before any has its answer.
            if begins_call or protocol is CallProtocol.POSTGRESQL:
                fate = self._fate(DependencyCall, connection, protocol=protocol)
                if fate.is_cut:
                    raise ConnectionResetError
                if fate.rejection and protocol is CallProtocol.HTTP:
                    await _discard(calls)  # a client may not expect the response before it has sent its body
                    client.write(http_refusal(HTTPStatus(int(fate.rejection))))
                    connection.is_calling = False
                    self._waiting.discard(connection)
                    break
                if fate.rejection:
                    passed = dialogue.refusal(data)
            self._log.note_sent(connection.dependency, connection.instance, connection.number, passed)
            server.write(passed)
            await server.drain()
        server.write_eof()

    async def _pass_answers(
        self, connection: _Connection, answers: asyncio.StreamReader, client: asyncio.StreamWriter
    ) -> None:
        while received := await answers.read(_READ_BYTES):
            connection.dialogue = connection.dialogue or dialogue_for(received, is_of_server=True)
            if not (data := connection.dialogue.answer(received)):
                continue
            if connection.is_calling:
                self._log.note_answer(connection.number, data)
                fate = self._fate_of_answer(connection, Sizes(connection.call_bytes, len(data)))
                if fate.is_cut:
                    await _discard(answers)
                    raise ConnectionResetError
                await asyncio.sleep(fate.delay_us / 1_000_000)
                connection.is_calling = False
            client.write(data)
            self._waiting.discard(connection)
            await client.drain()
        self._waiting.discard(connection)
        client.write_eof()

    def _fate_of_answer(self, connection: _Connection, sizes: Sizes) -> Fate:
        """Return whether a dependency's answer is passed on, delayed or dropped.

        A fault can ask for a recurring call whose answer has not been lost yet, to try each in turn.
        """
        with self._server.locked() as execution:
            events, self._events = execution.recorder.events[self._events :], len(execution.recorder.events)
            for event in events:
                if isinstance(event, AppFetch | AppCommit) and event.type == OK:
                    for instance_calls in [
                        instance_calls
                        for (_, instance), instance_calls in self.places.items()
                        if instance == event.instance
                    ]:
                        instance_calls.begin_work(isinstance(event, AppCommit))
            places = self.places[connection.dependency, connection.instance]
            fate = self._fate(DependencyAnswer, connection, places.is_untried(sizes))
            places.note_answer(sizes, fate.is_cut)
            return fate

    def _fate(
        self,
        step: type[DependencyStep],
        connection: _Connection,
        is_untried: bool = False,
        protocol: CallProtocol | None = None,
    ) -> Fate:
        with self._server.locked() as execution:
            if not execution.is_accepting:
                return Fate(is_cut=True)
            fields = [step.F, connection.instance, connection.dependency]
            if protocol:
                execution.take(Kind.REJECTABLE_CALL, connection.number, [*fields, protocol])
            else:
                execution.take(Kind.UNTRIED_ANSWER if is_untried else Kind.DEPENDENCY, connection.number, fields)
            return execution.dependency_calls.last_fate


@contextlib.contextmanager
def _closing(end: asyncio.StreamWriter) -> Iterator[None]:
    """Close a connection after the block; with a reset if that has failed."""
    try:
        yield
    except BaseException:
        break_connection(end)
        raise
    end.close()


async def _discard(stream: asyncio.StreamReader) -> None:
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(_LONGEST_ANSWER_S):
            while await asyncio.wait_for(stream.read(_READ_BYTES), _QUIET_S):
                pass
