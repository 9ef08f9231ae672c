"""Which exceptions the Python drivers hold against their library."""

import logging
import threading

import pytest

from fencepost.harness.tools.applications.client.drivers import job
from fencepost.harness.tools.applications.client.drivers.defects import defect_in, watch_background


class KafkaError(RuntimeError):
    pass


def raised(statement: str, module: str = "kafka.fetcher", function: str = "poll") -> BaseException:
    source = compile(f"def {function}(): {statement}", "fetcher.py", "exec")
    names = {"__name__": module, "KafkaError": KafkaError, "job": job}
    exec(source, names)
    with pytest.raises((AssertionError, KeyError, TypeError, KafkaError)) as caught:
        names[function]()
    return caught.value


def test_a_programming_error_counts_also_if_it_is_wrapped() -> None:
    error, wrapper = raised("{}[3]"), KafkaError("unexpected")
    wrapper.__cause__ = error
    assert {defect_in(one) for one in (error, wrapper, KafkaError(error))} == {"KeyError(3) in poll (fetcher.py:1)"}


def test_intended_errors_and_those_of_the_driver_do_not() -> None:
    refusal = raised("assert False", "aiokafka.producer", "begin_transaction")
    errors = [raised("raise KafkaError"), raised("{}[3]", "other"), raised("job.limit_s(None, '')"), refusal, None]
    errors.append(raised("assert False", function="__init__"))
    assert set(map(defect_in, errors)) == {None}


def test_an_error_that_is_only_logged_is_seen(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(threading, "excepthook", threading.excepthook)
    monkeypatch.setattr(logging, "_logRecordFactory", logging.getLogRecordFactory())
    seen, error = [], KeyError(3)
    watch_background(seen.append)
    for level in (logging.WARNING, logging.ERROR):
        logging.getLogger("library").log(level, "failed", exc_info=error)
    assert seen == [error]
