"""Transactions in the debugger, and the sentences of their events."""

import io

import pytest
from small_runs.transactional_run import transactional_run

import fencepost
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.harness.results.debugger.session import Session
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.runtime.text.printer import Printer
from fencepost.histories.errors import InputError


def test_the_debugger_shows_an_open_transaction_at_its_coordinator_and_its_partition(tmp_path):
    out = io.StringIO()
    session = Session(fencepost.open_run(store_run(transactional_run(), tmp_path)), Printer(out, 120), ProgressDisplay)
    session.execute("goto 2.8s")
    for line, words in (
        ("show", "Ongoing"),
        ("show app", "orders-0"),
        ("show orders-0", "app is Ongoing on broker"),
        ("show orders-0", "last stable offset 4"),
        ("kafka-transactions list", "CompleteCommit"),
        ("kafka-transactions describe --transactional-id app", "TransactionDurationMs"),
        ("diff 2.4s app", "state CompleteAbort -> Ongoing"),
        ("show pipeline", "CURRENT-OFFSET"),
    ):
        start = out.tell()
        session.execute(line)
        assert words in out.getvalue()[start:], out.getvalue()[start:]
    with pytest.raises(InputError, match="there are app, worker"):
        session.execute("kafka-transactions describe --transactional-id pay")


def test_the_events_of_transactions_have_sentences():
    history = transactional_run()
    history_index = HistoryIndex(history.header, history.events)
    text = "\n".join(event_sentence(event, history_index) for event in history.events)
    for words in (
        "process 0 committed the transaction of app (sent p0-0 to orders-0 and p0-1 to orders-1)",
        "process 0 aborted the transaction of app",
        "process 0 gave up the transaction of gone",
        "decided to abort the transaction of gone after its timeout",
        "appended the marker COMMIT of producer",
        "began a transaction of worker as a worker of the pipeline",
        "process 0 initialised app as producer",
    ):
        assert words in text
