"""Writes the history of an application. A record is a letter, which is also its content and its id.

A capital letter is the same record with another timestamp, and "?" is a record without an id.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.application.checker import Application
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.recorder import Recorder
from written.checked_history import result_of

HOST, SECOND_US = 1001, 1_000_000


class Run:
    """Each request takes a millisecond. With the timeouts of `join`, the recovery timeout is 30 s."""

    def __init__(self) -> None:
        self.recorder = Recorder()
        self.logs: dict[str, list[list[Any]]] = {}
        self.ends: dict[str, int] = {}
        self.first_event = self.now_us = 0
        self.contents: list[tuple[str, dict[str, Any]]] = []

    def ask(
        self,
        f: str,
        key: str,
        type_: str = OK,
        connection: int = 1,
        results: Any = (),
        error: str | None = None,
        **value: Any,
    ) -> Run:
        value = {"instance": 0, "connection": connection, "client_id": "app", "broker": 1, **value}
        self.now_us += 1000
        self.recorder.client(self.now_us, INVOKE, f, 0, key, value)
        self.recorder.client(self.now_us, type_, f, 0, key, {**value, **dict(results)}, error)
        return self

    def produce(
        self,
        records: Sequence[str],
        type_: str = OK,
        state: str | None = "committed",
        *,
        to: str = "out-0",
        acks: int = -1,
        producer: list[int] | None = None,
        transactional: bool = False,
        offset: int | None = None,
        connection: int = 1,
        keys: Sequence[str] | None = None,
        times_ms: Sequence[int] | None = None,
        error: str | None = None,
        ids: Sequence[str] | None = None,
        instance: int = 0,
    ) -> Run:
        """Send a batch. state: its state in the final log, or None if it is not there."""
        name, end = f"b{len(self.recorder.events)}", self.ends.setdefault(to, 0)
        results = {"base_offset": None if not acks else end if offset is None else offset}
        self.ask(
            "app-produce",
            to,
            type_,
            connection,
            results,
            error,
            instance=instance,
            batch=name,
            count=len(records),
            acks=acks,
            producer=producer or ([7, 0, end] if transactional else None),
            transactional_id="t" if transactional else None,
        )
        contents = [one.lower() for one in records]
        self.contents.append(
            (
                to,
                {
                    "batch": name,
                    "hashes": contents,
                    "times_ms": list(times_ms or [1 + one.isupper() for one in records]),
                    "ids": [None if one == "?" else one for one in ids or contents],
                    "values": contents,
                    **({} if keys is None else {"keys": list(keys)}),
                },
            )
        )
        self.logs.setdefault(to, [])
        if state is not None:
            self.logs[to].append([name, end, state])
            self.ends[to] += len(records)
        return self

    def commit(self, offset: int, group: str = "g", transactional: bool = False, of: str = "in-0") -> Run:
        return self.ask("app-commit", group, offsets={of: offset}, producer=[7, 0] if transactional else None)

    def end(self, commit: bool, type_: str = OK) -> Run:
        return self.ask("app-end-transaction", "t", type_, producer=[7, 0], commit=commit)

    def fetch(self, offset: int = 0, of: str = "in-0", connection: int = 1) -> Run:
        return self.ask(
            "app-fetch",
            of,
            connection=connection,
            offset=offset,
            read_committed=False,
            batches=[["b0", 0, self.ends[of]]],
        )

    def join(self, *partitions: str) -> Run:
        self.ask("app-join", "g", topics=["in"], session_timeout_ms=6000, rebalance_timeout_ms=14_000)
        return self.ask("app-assignment", "g", partitions=list(partitions or ["in-0"]))

    def leave(self) -> Run:
        return self.ask("app-leave", "g")

    def wait(self, seconds: float) -> Run:
        self.now_us += int(seconds * SECOND_US)
        return self

    def fault(self, seconds: int = 0, kind: str = "reset") -> Run:
        self.now_us += 1000
        self.recorder.fault(
            self.now_us, kind, 1, {"fault": len(self.recorder.events), "nodes": [1], "duration_us": seconds * SECOND_US}
        )
        return self

    def kill(self) -> Run:
        self.fault(kind="kill").recorder.observe(self.now_us, "node-stopped", HOST, None, {"how": "kill"}, None, None)
        return self

    def elect(self, end_offset: int = 0, replicas: int = 3, min_isr: int = 2, of: str = "out-0") -> Run:
        self.recorder.observe(
            self.now_us,
            "leader-start",
            2,
            of,
            {"end_offset": end_offset, "replicas": list(range(replicas)), "min_isr": min_isr},
            None,
            {"leader_epoch": 1},
        )
        return self

    def end_setup(self) -> Run:
        self.first_event = len(self.recorder.events)
        return self

    def delete(self, topic: str = "out") -> Run:
        self.recorder.client(self.now_us, INVOKE, "delete-topic", 1, topic, {})
        self._observe_logs({name: self.logs.pop(name) for name in list(self.logs) if name.startswith(topic)})
        self.recorder.client(self.now_us, OK, "delete-topic", 1, topic, {})
        self.ends = {name: self.ends[name] for name in self.logs}
        return self

    def _observe_logs(self, logs: dict[str, list[list[Any]]], **log: Any) -> None:
        for partition, batches in logs.items():
            self.recorder.observe(
                self.now_us,
                "app-log",
                1,
                partition,
                {
                    "start_offset": 0,
                    "end_offset": self.ends[partition],
                    "is_compacted": False,
                    "batches": batches,
                    **log,
                },
                None,
                None,
            )

    def check(self, log: Any = (), is_strict: bool = False, **facts: Any) -> Result:
        """Return the result. facts: those of the header; `in` and `out` are a pipeline unless they say otherwise."""
        for partition, value in self.contents:
            self.recorder.observe(self.now_us, "app-records", None, partition, value, None, None)
        self._observe_logs(self.logs, **dict(log))
        self.recorder.fault(self.now_us, "quiet-end", None, {"nodes": {}})
        header = {
            "requested_faults": [0],
            "excuses": not is_strict,
            "application": {
                "pipelines": [["in", "out"]] * ("in-0" in self.logs),
                "hosts": [HOST],
                "first_event": self.first_event,
                "ended_us": self.now_us,
                **facts,
            },
        }
        return result_of(header, self.recorder.events, Application)


def pipeline(inputs: Sequence[str] = "abc", **options: Any) -> Run:
    """Return a run in which the application has fetched these inputs."""
    return Run().produce(inputs, to="in-0", **options).end_setup().fetch()


def consumer(inputs: str = "abcdef") -> Run:
    """Like `pipeline`, with a group."""
    return Run().produce(inputs, to="in-0").end_setup().join().fetch()
