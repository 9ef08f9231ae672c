"""The output of `fencepost shrink`: progress, then the minimal failure."""

from collections.abc import Callable
from typing import Any

from fencepost.harness.runs.run import report
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.search.shrinking.shrinker import Shrinker, Shrunk, Size
from fencepost.harness.terminal import output
from fencepost.harness.text.fault_words import scheduled_fault_words
from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import shape_words
from fencepost.histories.durations import clock, duration, rounded_duration
from fencepost.histories.plurals import count

#: How many operations are listed.
MAX_OPERATIONS = 15
#: Fields of an operation that are printed elsewhere in its line, or that mean nothing to a reader.
_HIDDEN_FIELDS = ("at_us", "client", "f", "retry", "repeat_until_us", "second_consumer", "topics", "configs")


def progress_callback(watch: ProgressListener) -> Callable[[Shrinker], None]:
    """Return the function to call after every run of a shrinker. It can serve several shrinkers in turn."""
    watch.begin("shrinking")
    latest: Shrinker | None = None

    def show(shrinker: Shrinker) -> None:
        nonlocal latest
        if shrinker is not latest:
            latest = shrinker
            watch.begin(f"shrinking {shrinker.rule}", "runs", limit_s=shrinker.seconds_left)
        size = shrinker.size
        watch.at(shrinker.runs, f"{count(size.faults, 'fault')} and {count(size.operations, 'operation')} are left")

    return show


def sizes(before: Size, after: Size) -> str:
    """Return "12 faults to 2, 640 operations to 7, 6 nodes to 4, 30 s to 5 s"."""
    return (
        f"{count(before.faults, 'fault')} to {after.faults}, {count(before.operations, 'operation')} to "
        f"{after.operations}, {count(before.nodes, 'node')} to {after.nodes}, {duration(before.duration_us)} to "
        f"{duration(after.duration_us)}"
    )


def print_shrunk(shrunk: Shrunk) -> None:
    """Print the minimal failure: its size, faults, operations and violation, and the replay command."""
    page = Printer()
    spec = shrunk.result.spec
    page.listed(
        "shrunk", [f"{sizes(shrunk.before, shrunk.after)}   ({count(shrunk.runs, 'run')}, {clock(shrunk.elapsed_s)})"]
    )
    if shrunk.interrupted:
        page.line("  interrupted: this is the smallest failure found so far", style="yellow")
    elif not shrunk.finished:
        page.line("  the time limit was reached: a larger --budget may give a smaller failure", style="yellow")
    page.line(
        f"  {shape_words(spec.mode, spec.shape)}, {count(spec.shape.clients, 'client')}"
        + (", constant latencies" if spec.steady else "")
    )
    for fault in spec.faults or ():
        description = scheduled_fault_words(fault, spec.faults or ()) + _trigger(fault)
        page.line(f"  {_when(fault):>12}  {description}", hang=16)
    operations = spec.workload or []
    for operation in operations[:MAX_OPERATIONS]:
        description = f"client {operation['client']}: {operation['f']}{_rest(operation)}"
        page.line(f"  {_when(operation):>12}  {description}", hang=16)
    if len(operations) > MAX_OPERATIONS:
        page.line(f"  and {count(len(operations) - MAX_OPERATIONS, 'more operation')} (spec.json has them)")
    violations = report(shrunk.result)["violations"]
    output.print_violation(page, next(one for one in violations if one["rule"] == shrunk.rule))
    if shrunk.result.run_directory is not None:
        output.print_replay_lines(page, output.replay_line(str(shrunk.result.run_directory)), explains=True)
        output.print_report_line(page, shrunk.result.run_directory)


def _when(record: dict[str, Any]) -> str:
    if "at_us" in record:
        return rounded_duration(record["at_us"])
    return f"from {rounded_duration(record['at_point'].get('from_us', 0))}"


def _trigger(fault: dict[str, Any]) -> str:
    trigger = fault.get("at_point")
    if trigger is None:
        return ""
    delay = f", {rounded_duration(trigger['delay_us'])} later" if trigger.get("delay_us") else ""
    return f", at hit {trigger['count']} of the failpoint {trigger['point']}{delay}"


def _rest(record: dict[str, Any]) -> str:
    """Format the remaining fields of an operation."""
    if record["f"] == "txn":
        return _transaction(record)
    words = []
    for name, value in record.items():
        if name in _HIDDEN_FIELDS or value is None:
            continue
        shown = "-".join(str(part) for part in value.values()) if isinstance(value, dict) else value
        label = name.removesuffix("_us").replace("_", " ")
        words.append(f"{label}: {rounded_duration(value) if name.endswith('_us') else shown}")
    return f" ({', '.join(words)})" if words else ""


def _transaction(operation: dict[str, Any]) -> str:
    """Format a `txn` as its id and its steps."""
    steps = [f"poll {' and '.join(operation['topics'])} for {operation['output']}"] if "output" in operation else []
    for name, *arguments in operation.get("steps", ()):
        if name.startswith("send"):
            records = f"{arguments[2]} records " if arguments[2:] else ""
            steps.append(f"{name.replace('-', ' ')} {records}to {arguments[0]}-{arguments[1]}")
        else:
            steps.append(" ".join([name, *(map(rounded_duration, arguments) if name == "pause" else arguments)]))
    timeout = f", timeout {rounded_duration(operation['timeout_us'])}" if "timeout_us" in operation else ""
    return f" {operation['key']}{timeout}: {', '.join([*steps, operation.get('end', 'commit')])}"
