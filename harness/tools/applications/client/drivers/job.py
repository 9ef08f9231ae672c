"""What the drivers share: their job, and the lines that they print. See docs/reference/client.md.

The job comes in the variable FENCEPOST_JOB.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import sys
import threading
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NoReturn

from .defects import defect_in

#: A pipeline gives up after so many errors with the same records.
ATTEMPTS = 3
POLL_MS, RETRY_S = 500, 0.5
#: Each driver in Python applies `max.poll.records`, `poll_ms` and `resume`.
POLLING = ["one-by-one", "no-wait", "resuming"]
#: The properties whose arguments in kafka-python and aiokafka are not their names with underscores.
_ARGUMENTS = {
    "ssl.ca.location": "ssl_cafile",
    "ssl.certificate.location": "ssl_certfile",
    "ssl.key.location": "ssl_keyfile",
    "sasl.username": "sasl_plain_username",
    "sasl.password": "sasl_plain_password",
}
#: The settings that a job with `defaults` leaves to the library.
_TUNING = (
    "linger.ms",
    "compression.type",
    "delivery.timeout.ms",
    "max.partition.fetch.bytes",
    "auto.commit.interval.ms",
)
_OAUTH = "sasl.oauthbearer."
#: The endings of the arguments whose values stay text, even if they look like numbers.
_TEXTS = ("_id", "_rack", "_username", "_password", "file")

#: Callbacks may run in a thread of the library, and the garbage collector may report a task at any moment.
_printing = threading.RLock()
_defects: set[str] = set()


def say(name: str, **fields: object) -> None:
    """Print one JSON line of the drivers' protocol, without a buffer that a kill would lose."""
    line = json.dumps({"name": name, **fields}).encode() + b"\n"
    with _printing:
        while line:
            line = line[os.write(1, line) :]


def say_if_defect(error: object) -> None:
    """Report an error that is a programming error of the library, or has one as its cause. Each is reported once."""
    if (message := defect_in(error)) is not None and message not in _defects:
        _defects.add(message)
        say("internal_error", message=message)


def say_failed(key: str, error: object) -> None:
    """Report a send that has failed."""
    say_if_defect(error)
    say("producer_send_error", key=key, message=repr(error))


def stay_alive() -> None:
    """Print `alive` each second, from a thread that no call of the library can block."""

    def beat() -> None:
        while True:
            time.sleep(1)
            say("alive")

    threading.Thread(target=beat, daemon=True).start()


@contextlib.contextmanager
def calling(method: str, **fields: object) -> Iterator[None]:
    """Report a call that may block, and its end."""
    say("call", method=method, **fields)
    try:
        yield
    except Exception as error:
        say_if_defect(error)
        say("return", method=method, error=repr(error))
        raise
    say("return", method=method)


def say_record(topic: str, partition: int, offset: int, key: bytes | None, value: bytes | None) -> None:
    """Report a record that the consumer has returned."""
    say("record_data", topic=topic, partition=partition, offset=offset, key=_text(key), value=_text(value))


def say_partitions(name: str, partitions: Iterable[Any]) -> None:
    """Report `partitions_assigned`, `partitions_revoked` or `partitions_lost`."""
    say(name, partitions=[{"topic": partition.topic, "partition": partition.partition} for partition in partitions])


@contextlib.contextmanager
def committing(offsets: Iterable[tuple[str, int, int]]) -> Iterator[None]:
    """Report a commit of these topics, partitions and offsets. The consumer goes on after an error."""
    success = False
    with contextlib.suppress(Exception), calling("commit"):
        yield
        success = True
    places = [{"topic": topic, "partition": partition, "offset": offset} for topic, partition, offset in offsets]
    say("offsets_committed", success=success, offsets=places)


def limit_s(step: Mapping[str, Any], field: str) -> float | None:
    """Return the `deadline_ms` or `cancel_ms` of a step in seconds, if it has one."""
    return step[field] / 1000 if field in step else None


def poll_ms(step: Mapping[str, Any]) -> int:
    """Return the timeout of a poll that cannot be cancelled."""
    return int(step.get("cancel_ms", step.get("poll_ms", POLL_MS)))


def say_ended(transaction: str, is_committed: bool) -> None:
    """Report that the library has committed or aborted a transaction."""
    say("transaction_committed" if is_committed else "transaction_aborted", transaction=transaction)


def give_up(error: Exception) -> NoReturn:
    """Report a fatal error of the library, and exit at once. Fencepost starts the driver again."""
    say_if_defect(error)
    say("fatal_error", message=repr(error))
    os._exit(75)  # EX_TEMPFAIL


class Job:
    """What a test driver must do with its client library, as FENCEPOST_JOB describes it.

    steps: the job's steps, repeated without end.
    producer, consumer: the clients' settings, by Kafka's names.
    calls: the names of the optional ways to call the library that the driver must use in this job.
    unused_s: unless it is 0, the first producer sends nothing, and is closed after this time.
    """

    def __init__(self) -> None:
        data = json.loads(os.environ["FENCEPOST_JOB"])
        self.servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
        self.role: str = data["role"]
        self.inputs: list[str] = data["inputs"]
        self.output: str = data["output"]
        self.producer: dict[str, Any] = data["producer"]
        self.consumer: dict[str, Any] = data["consumer"]
        self.properties: dict[str, str] = data["properties"]
        self.is_cooperative: bool = data["cooperative"]
        self.calls: list[str] = data["calls"]
        self.closes = bool(data["close_after_ms"])
        self.close_timeout_ms: int = data["close_timeout_ms"]
        self.unused_s: float = data["unused_ms"] / 1000
        self.has_auto_commit: bool = self.consumer["enable.auto.commit"]
        if data.get("defaults"):
            for name in _TUNING:
                self.producer.pop(name, None)
                self.consumer.pop(name, None)
        self.steps: Iterator[dict[str, Any]] = itertools.cycle(data["steps"])
        self._close_after_s = data["close_after_ms"] / 1000 or float("inf")
        # Two instances may start in the same millisecond.
        process = int(os.environ.get("FENCEPOST_INSTANCE", 0)) * 10_000_000 + int(time.time() * 1000) % 10_000_000
        self._names = (f"{process}-{number}" for number in itertools.count(1))

    def until_close(self) -> Iterator[None]:
        """Yield until the current client is to be closed.

        Each client lives twice as long as the one before it. So however long a rebalance takes, some client outlasts
        it.
        """
        end_s = time.monotonic() + self._close_after_s
        self._close_after_s *= 2
        while time.monotonic() < end_s:
            yield

    def steps_until_close(self) -> Iterator[dict[str, Any]]:
        """Yield the job's steps until the current client is to be closed."""
        return (next(self.steps) for _ in self.until_close())

    @property
    def has_oauth(self) -> bool:
        return f"{_OAUTH}token.endpoint.url" in self.properties

    def new_token(self) -> str:
        """Fetch an OAuth token from the token endpoint. Raises OSError."""
        from urllib.parse import urlencode
        from urllib.request import urlopen  # a slow import, which most jobs do not need

        form = {f"client_{name}": self.properties[f"{_OAUTH}client.{name}"] for name in ("id", "secret")}
        body = urlencode({"grant_type": "client_credentials", **form}).encode()
        with urlopen(self.properties[f"{_OAUTH}token.endpoint.url"], body) as response:
            return str(json.load(response)["access_token"])

    def new_records(self, step: Mapping[str, Any]) -> Iterator[tuple[str, bytes, int]]:
        """Yield the key, the value and the partition of each record of a step, and report that it is sent."""
        for record in (entry for entry in step["records"] for _ in range(entry.get("count", 1))):
            key = next(self._names)
            value = key + "." * record["size"]
            say("producer_send", key=key, value=value, partition=record["partition"])
            yield key, value.encode(), record["partition"]

    def new_transaction(self, keys: Iterable[bytes]) -> str:
        """Report a transaction that is about to copy these keys, and return its name."""
        name = next(self._names)
        say("transaction_begun", transaction=name, keys=list(map(_text, keys)))
        return name

    def arguments(self, settings: Mapping[str, Any], known: Iterable[str]) -> dict[str, Any]:
        """Return the client settings as keyword arguments, as far as the library's constructor has them."""
        keywords = {_argument(name): value for name, value in settings.items() if value != "none"}
        keywords.update({_argument(name): _typed(_argument(name), text) for name, text in self.properties.items()})
        keywords["bootstrap_servers"] = self.servers.split(",")
        return {name: keywords[name] for name in known if name in keywords}

    def require_known(self, arguments: Iterable[str]) -> None:
        """Exit if one of the user's properties is not among the arguments of the constructors."""
        known = set(arguments)
        for name in self.properties:
            if _argument(name) not in known and not name.startswith(_OAUTH):
                sys.exit(f"{name}: the library has no argument {_argument(name)}")


def _argument(name: str) -> str:
    return _ARGUMENTS.get(name, name.replace(".", "_"))


def _typed(argument: str, text: str) -> object:
    with contextlib.suppress(ValueError):
        return text if argument.endswith(_TEXTS) else json.loads(text)
    return text


def _text(data: bytes | None) -> str | None:
    return None if data is None else data.decode(errors="replace")
