"""Valid histories of applications: none stays VALID with a corruption, and none is INVALID after a harmless change."""

from dataclasses import dataclass, replace
from random import Random

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from written.application_history import Run

from fencepost.histories.event import FAIL, INFO


@dataclass(frozen=True)
class Plan:
    """kind: a producer, or a pipeline that writes to a topic or to a database.

    batching: the seed of the batches and of the faults. clock: the seed of the timestamps; retries keep theirs with 0.
    corruption: what happens to the record at `place`, which is never the last.
    """

    kind: str
    records: int
    is_idempotent: bool
    is_transactional: bool
    batching: int
    clock: int = 0
    corruption: str | None = None
    place: int = 0


class Application:
    """Writes the history of a plan."""

    def __init__(self, plan: Plan) -> None:
        self.plan, self.run, self.rng, self.clock = plan, Run(), Random(plan.batching), Random(plan.clock)
        self.names = [f"r{number}" for number in range(plan.records)]
        self.sequence, self.connection = 0, 1
        self.rows: list[str] = []

    def verdict(self) -> str:
        plan, run = self.plan, self.run
        if plan.kind != "producer":
            run.produce(self.names, to="in-0", keys="k" * plan.records).end_setup().join().fetch()
        done = 0
        while done < plan.records:
            size = 1 if done in (plan.place, plan.place + 1) else self.rng.randint(1, 4)
            end = min(done + size, plan.records, plan.place if done < plan.place else plan.records)
            if (done, plan.corruption) == (plan.place, "stall"):
                self.stall(self.names[done])
                break
            done = self.step(done, end)
            if plan.kind != "producer":
                run.commit(done)
        pipelines = {"producer": [], "topic": [["in", "out"]], "database": [["in", ""]]}[plan.kind]
        return run.check(pipelines=pipelines, output_ids=self.rows, was_stopped=True).verdict

    def step(self, begin: int, end: int) -> int:
        batch, corruption = self.names[begin:end], self.plan.corruption if begin == self.plan.place else None
        is_producer = self.plan.kind == "producer"
        if corruption == "lose":
            self.send(batch, state=None) if is_producer else None
            self.end_transaction()
            return end
        if corruption in ("repeat", "reorder") and is_producer:
            self.send(batch, INFO if corruption == "repeat" else FAIL, "committed" if corruption == "repeat" else None)
            self.sequence += len(batch)
        elif corruption == "repeat":
            self.write(batch)
        if corruption == "reorder":
            self.write([self.names[end]], may_fail=False)
            end += 1
        self.write(batch, may_fail=corruption is None)
        return end

    def write(self, batch: list[str], may_fail: bool = True) -> None:
        """Write a batch once, perhaps through a fault that a correct client survives."""
        fault = self.rng.choice(["none", "none", "refused", "lost-ack"]) if may_fail else "none"
        if self.plan.kind == "database":
            self.rows += batch
            return
        offset = self.run.ends.get("out-0", 0)
        if fault != "none":
            is_appended = fault == "lost-ack" and self.plan.is_idempotent
            self.run.fault()
            self.send(batch, FAIL if fault == "refused" else INFO, "committed" if is_appended else None)
            self.connection += 1
        self.send(batch, state=None if self.run.ends.get("out-0", 0) > offset else "committed", offset=offset)
        self.sequence += len(batch)
        self.end_transaction()

    def send(self, batch: list[str], *outcome: str | None, **options: object) -> None:
        plan = self.plan
        times_ms = [self.clock.randrange(10**6) if plan.clock else 1 for _ in batch]
        self.run.produce(
            batch,
            *outcome,
            **options,
            producer=[7, 0, self.sequence] if plan.is_idempotent else None,
            transactional=plan.is_transactional,
            connection=self.connection,
            times_ms=times_ms,
            keys="k" * len(batch),  # an application's own retry may follow records of other keys
        )

    def end_transaction(self) -> None:
        if self.plan.is_transactional:
            self.run.end(True)

    def stall(self, name: str) -> None:
        self.run.fault()
        if self.plan.kind == "producer":
            self.send([name], INFO, None)
        self.run.wait(self.rng.choice([0, 5, 60]))


@st.composite
def plans(draw: st.DrawFn) -> Plan:
    records, promise = draw(st.integers(2, 14)), draw(st.integers(0, 2))
    return Plan(
        draw(st.sampled_from(["producer", "topic", "database"])),
        records,
        promise > 0,
        promise > 1,
        draw(st.integers(0, 999)),
        place=draw(st.integers(0, records - 2)),
    )


@settings(max_examples=300)
@given(plans(), st.sampled_from(["lose", "repeat", "reorder", "stall"]), st.integers(0, 3))
@example(Plan("producer", 2, False, False, 0), "reorder", 1)
def test_a_corruption_is_never_valid(plan: Plan, corruption: str, clock: int) -> None:
    assert Application(plan).verdict() == "valid"
    # A table has no order, and a transactional producer may write in any order after a failure.
    if corruption == "reorder" and (plan.kind == "database" or (plan.kind == "producer" and plan.is_transactional)):
        corruption = "repeat"
    verdict = Application(replace(plan, corruption=corruption, clock=clock)).verdict()
    assert verdict == "invalid" or (corruption, verdict) == ("stall", "unknown")


@pytest.mark.soak
@settings(max_examples=200)
@given(plans(), st.integers(1, 999), st.integers(0, 999))
def test_new_timestamps_and_other_batches_are_harmless(plan: Plan, clock: int, batching: int) -> None:
    assert Application(replace(plan, clock=clock)).verdict() == "valid"
    assert Application(replace(plan, batching=batching)).verdict() == "valid"
