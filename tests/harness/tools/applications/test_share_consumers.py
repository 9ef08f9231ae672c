"""`exec` with confluent-kafka's share consumer: the example, and what becomes of records that are not accepted."""

import json
import os
import sys
from pathlib import Path

import pytest
from suite.command_line import in_process
from suite.locations import ROOT

EXAMPLE = ROOT / "examples" / "share_group"
#: It gives the record at offset 3 the answer in its argument, so often. It writes the outputs of a poll in reverse.
PROGRAM = """
import os, sys
from confluent_kafka import AcknowledgeType, Producer, ShareConsumer
base = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0}
consumer = ShareConsumer({**base, "group.id": "billing", "share.acknowledgement.mode": "explicit"})
producer = Producer({**base, "enable.idempotence": True})
consumer.subscribe(["orders"])
while True:
    for order in reversed(list(consumer.poll(1))):
        if order.offset() == 3 and order.delivery_count() <= int(sys.argv[2]):
            consumer.acknowledge(order, AcknowledgeType[sys.argv[1]])
        else:
            producer.produce("invoices", order.value(), order.key())
            producer.flush()
            consumer.acknowledge(order)
"""
ORDERS = """
import os, runpy, sys
from confluent_kafka import Producer
for path in sys.argv[1:]:
    runpy.run_path(path)
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]})
for number in range(6):
    producer.produce("orders", str(number), "one key")
producer.flush()
"""
PIPELINE = ("--pipeline", "orders:invoices", "--key", "value")


@pytest.fixture
def findings(tmp_path, monkeypatch, capfd):
    """Return a function that runs a program on six orders, and returns the message of each broken rule."""
    if not hasattr(pytest.importorskip("confluent_kafka"), "ShareConsumer"):
        pytest.skip("this release of confluent-kafka has no ShareConsumer")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "orders.py").write_text(ORDERS)

    def run(options, *command, prepare=EXAMPLE / "prepare.py", is_unchecked=False):
        usual = "--json", "--until-caught-up", "--skip-waits", "--topic", "orders:1", "--topic", "invoices:1"
        setup = "--setup", f"{sys.executable} orders.py {prepare}"
        status, out, _ = in_process(monkeypatch, capfd)(
            "exec", *usual, *setup, *options, "--", sys.executable, *command
        )
        found = {one["rule"]: one["message"] for one in json.loads(out)["violations"]}
        assert status == bool(found), json.loads(out)["gaps"]
        assert any("NoEarlyAccept" in one for one in json.loads(out)["application"]["not_checked"]) == is_unchecked
        return found

    return run


def test_a_released_record_may_come_later_and_in_any_order(findings):
    assert not findings(PIPELINE, "-c", PROGRAM, "RELEASE", "4")


@pytest.mark.soak
def test_accepts_beside_writes_to_another_topic_are_named_as_not_checked(findings):
    program = PROGRAM.replace("producer.flush()", 'producer.produce("audit", order.value()); producer.flush()')
    assert not findings((*PIPELINE, "--topic", "audit:1"), "-c", program, "ACCEPT", "0", is_unchecked=True)


@pytest.mark.soak
@pytest.mark.parametrize(
    ("options", "answer", "rule", "words"),
    [
        (PIPELINE, "RELEASE", "NoSkippedInput", "limit of 5 deliveries"),
        ((), "RELEASE", "NoExhaustedInput", "dropped 1 record of orders-0, the first at offset 3"),
        (PIPELINE, "REJECT", "NoSkippedInput", "it rejected the record"),
        (PIPELINE, "ACCEPT", "NoSkippedInput", "offset 3"),
        ((), "REJECT", None, ""),
        (("--allow", "skips"), "RELEASE", None, ""),
    ],
)
def test_a_record_without_an_output(findings, options, answer, rule, words):
    found = findings(options, "-c", PROGRAM, answer, "5")
    assert {name: words in message for name, message in found.items()} == ({rule: True} if rule else {})


@pytest.mark.soak
def test_a_group_at_latest_is_blamed_on_its_setting(findings):
    found = findings((*PIPELINE, "--feed", "orders:10/s"), "-c", PROGRAM, "ACCEPT", "0", prepare="")
    assert "share.auto.offset.reset=earliest" in found["NoSkippedInput"]


@pytest.mark.soak
@pytest.mark.parametrize(
    ("program", "options", "rules"),
    [("careless.py", (), ["NoEarlyAccept"]), ("careless.py", ("--allow", "early-accepts"), []), ("careful.py", (), [])],
)
def test_the_example(findings, program, options, rules):
    assert list(findings((*PIPELINE, *options), str(EXAMPLE / program))) == rules


@pytest.mark.soak
@pytest.mark.usefixtures("findings")
@pytest.mark.parametrize("case", ["zombie", "transactional", "aborted", "aborted-large"])
def test_the_careful_example_passes_cases_of_a_sweep(case, tmp_path, monkeypatch, capfd):
    monkeypatch.chdir(EXAMPLE)
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    options = "--sweep", "--skip-waits", "--case", case, "--store", str(tmp_path)
    status, out, _ = in_process(monkeypatch, capfd)("exec", *options)
    assert status == 0, out
