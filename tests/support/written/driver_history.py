"""Writes the history of a run with a driver in one role. A record is a letter, which is also its id and its value."""

from typing import Any, Self

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.client_library.checker import ClientLibrary
from fencepost.checkers.kafka.client_library.facts import partitions_of
from fencepost.histories.event import INFO, OK
from written.application_history import HOST, SECOND_US, Run
from written.checked_history import result_of

LIMIT_S = 30


class DriverRun(Run):
    """The driver says `alive` while it waits, unless it is silent."""

    def __init__(self, role: str) -> None:
        super().__init__()
        self.role = role
        self.say("start").ask("app-init-producer", "t")

    def say(self, name: str, key: str | None = None, **value: Any) -> Self:
        self.now_us += 1000
        self.recorder.observe(self.now_us, f"app-driver-{name}", None, key, {"instance": 0, **value}, None, None)
        return self

    def wait(self, seconds: float, is_silent: bool = False) -> Self:
        for _ in range(int(seconds)):
            self.now_us += SECOND_US
            if not is_silent:
                self.say("alive")
        return self

    def call(self, method: str, is_endless: bool = False) -> Self:
        return self.say("call", method=method, is_endless=is_endless)

    def poll(self, seconds: int) -> Self:
        for _ in range(seconds):
            self.call("poll").wait(1).say("return", method="poll", message=None)
        return self

    def stay_down(self) -> Self:
        return self.fault(86_400, "kill")

    def send(self, records: str, partition: int = 0) -> Self:
        for record in records:
            self.say("send", record=record, partition=partition, id=record, content=record)
        return self

    def write(
        self, records: str, partition: int = 0, type_: str = OK, state: Any = "committed", **options: Any
    ) -> Self:
        """Send a Produce request as an idempotent producer."""
        to = f"produced-{partition}"
        return self.produce(records, type_, state, to=to, **{"producer": [7, 0, self.ends.get(to, 0)], **options})

    def answer(self, record: str, offset: int | None = None, error: str | None = None) -> Self:
        return self.say("send-result", record=record, offset=offset, message=error)

    def deliver(self, record: str, partition: int = 0) -> Self:
        offset = self.ends.get(f"produced-{partition}", 0)
        return self.send(record, partition).write(record, partition).answer(record, offset)

    def told(self, offset: int, key: str = "fed-0") -> Self:
        return self.ask("app-fetch-offsets", "consumers", offsets={key: offset})

    def returns(self, *offsets: int, key: str = "fed-0", records: str = "abcdef") -> Self:
        for offset in offsets:
            self.say("record", key, offset=offset, id=records[offset], content=records[offset])
        return self

    def consume_new(self, topic: str = "fed", partitions: int = 3) -> Self:
        """Write a record to each partition, and let the first of them be read and committed."""
        for index, key in enumerate(partitions_of(topic)):
            offset, record = self.ends.get(key, 0), f"{key} at {self.ends.get(key, 0)}"
            self.produce([record], to=key)
            if index < partitions and topic == "fed":
                self.say("record", key, offset=offset, id=record, content=record).commit(
                    offset + 1, "consumers", of=key
                )
            elif index < partitions:
                self.copy([record], record).commit(offset + 1, "pipeline", of=key)
        return self

    def copy(self, records: Any, name: str, state: Any = "committed", reported: bool | None = True) -> Self:
        self.say("begin", transaction=name, ids=list(records), content=name)
        self.produce(records, OK, state, to="output-0", transactional=True).end(state == "committed")
        self.contents[-1][1].update(values=[name] * len(records), hashes=[f"{one} {name}" for one in records])
        return self if reported is None else self.say("end", transaction=name, is_committed=reported)

    def copy_with_late_end(self, record: str, commits: bool, first_attempt: str = "DISCONNECTED") -> Self:
        """Let the first copy of an earlier EndTxn end a transaction, for which the producer then asks the opposite."""
        self.ask("app-end-transaction", "t", INFO, error=first_attempt, producer=[7, 0], commit=commits).end(commits)
        self.say("begin", transaction=record, ids=[record], content=record)
        self.produce(record, OK, "committed" if commits else "aborted", to="output-0", transactional=True)
        verb, epochs = "commit" if commits else "abort", {"producer_id": 7, "producer_epoch": 0}
        self.recorder.observe(self.now_us, "txn-request", 1, "t", {"api": verb}, None, None)
        decision = {"state": f"Prepare{verb.title()}", "why": "end"}
        self.recorder.observe(self.now_us, "txn-state-written", 1, "t", decision, None, epochs)
        return self.end(not commits).say("end", transaction=record, is_committed=not commits)

    def result(self, doubt: str | None = None, facts: Any = (), **client: Any) -> Result:
        """facts, client: the header's."""
        now_us = self.now_us
        for partition, value in self.contents:
            self.recorder.observe(now_us, "app-records", None, partition, value, None, None)
        self._observe_logs(self.logs)
        self.recorder.fault(now_us, "quiet-end", None, {"nodes": {}})
        known = {"hosts": [HOST], "ended_us": now_us, "recover_within_us": LIMIT_S * SECOND_US, "doubt": doubt}
        header = {
            "brokers": [1, 2, 3],
            "application": known | dict(facts),
            "client": {"roles": [self.role], "serving": [[0, True]], "checked_us": now_us, **client},
        }
        return result_of(header, self.recorder.events, ClientLibrary)
