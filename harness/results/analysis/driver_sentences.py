"""The sentences for what the driver of a client library has printed.

A driver is a small program that exercises the library under test, and prints a line for each call and result. Each line
is an event of the history, and explanations show it in these words.
"""

from fencepost.harness.runtime.text.words import joined
from fencepost.histories import vocabulary as lines
from fencepost.histories.text.plurals import count


def driver_sentence(line: lines.DriverLine) -> str:
    """Describe a call of the library, or what the library has told its caller."""
    return f"instance {line.instance}: {_of_records(line) or _of_process(line)}"


def _of_records(line: lines.DriverLine) -> str | None:
    match line:
        case lines.DriverSend():
            return f"send of {line.record} to partition {line.partition} began"
        case lines.DriverSendResult(message=None):
            return f"send of {line.record} succeeded" + ("" if line.offset is None else f" with offset {line.offset}")
        case lines.DriverSendResult():
            return f"send of {line.record} failed: {line.message}"
        case lines.DriverRecord():
            return f"the consumer returned offset {line.offset} of {line.key}"
        case lines.DriverCommit():
            offsets = joined([f"offset {offset} of {key}" for key, offset in line.offsets.items()] or ["nothing"])
            return f"the commit of {offsets} {'succeeded' if line.success else 'failed'}"
        case lines.DriverRebalance():
            verb = "got" if line.is_assigned else "lost" if line.is_lost else "gave up"
            return f"the consumer {verb} {joined(line.partitions or ['no partition'])}"
        case lines.DriverBegin():
            return f"transaction {line.transaction} of {count(len(line.ids), 'record')} began"
        case lines.DriverEnd():
            return f"the {'commit' if line.is_committed else 'abort'} of transaction {line.transaction} succeeded"
    return None


def _of_process(line: lines.DriverLine) -> str:
    match line:
        case lines.DriverCall():
            return f"{line.method} was called"
        case lines.DriverReturn():
            return f"{line.method} " + ("returned" if line.message is None else f"failed: {line.message}")
        case lines.DriverError():
            return f"the library reported {'a fatal' if line.is_fatal else 'an'} error: {line.message}"
        case lines.DriverNonsense():
            return f"the driver broke the protocol: {line.message}"
        case lines.DriverExit():
            return f"the driver exited with code {line.code}"
    return "the driver started" if isinstance(line, lines.DriverStart) else "the driver was alive"
