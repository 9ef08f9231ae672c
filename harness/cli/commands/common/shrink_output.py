"""The output of `fencepost shrink`: progress, then the minimal failure.

A *shrinker* repeats a failing run with fewer faults, operations and nodes, for as long as the same rule is broken.
`Shrunk` is its result. The lines go to a `Screen`, which leaves out the less important ones if they do not fit.
"""

from collections.abc import Callable, Mapping
from functools import partial

from fencepost.harness.judging.shrinking.shrinker import Shrinker, Shrunk, Size
from fencepost.harness.results.analysis.baseline.patch import finding_rows
from fencepost.harness.results.runs.result import cluster_of
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.results.terminal import output
from fencepost.harness.results.terminal.failure import FailureSummary
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.results.violations.order import lowest_first
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.text.fault_words import schedule_lines
from fencepost.harness.runtime.text.words import shape_words
from fencepost.harness.spec.plugins.plugin import changed_words
from fencepost.histories.text.durations import clock, duration, rounded_duration
from fencepost.histories.text.plurals import count
from fencepost.histories.transaction_steps import Pause, Send, TransactionStep, step_to_data
from fencepost.histories.workload import Op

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
    """Return "12 faults to 2, 640 operations to 7, 6 nodes to 4, 30 s to 5 s", without what has stayed the same."""
    changes = [
        (before.steps != after.steps, f"{count(before.steps, 'step')} to {after.steps}"),
        (before.faults != after.faults, f"{count(before.faults, 'fault')} to {after.faults}"),
        (before.operations != after.operations, f"{count(before.operations, 'operation')} to {after.operations}"),
        (before.nodes != after.nodes, f"{count(before.nodes, 'node')} to {after.nodes}"),
        (before.duration_us != after.duration_us, f"{duration(before.duration_us)} to {duration(after.duration_us)}"),
        (before.release != after.release, f"Kafka {before.release} to {after.release}"),
    ]
    still = f"still {count(after.faults, 'fault')} and {count(after.operations, 'operation')}"
    return ", ".join(words for has_changed, words in changes if has_changed) or still


def print_shrunk(shrunk: Shrunk, verbose: bool = False) -> None:
    """Print the minimal failure."""
    screen = Screen(verbose=verbose)
    screen.fit()
    screen.heading(
        ("INVALID", output.COLOURS["invalid"]),
        f"  {shrunk.rule}",
        changed_words(shrunk.result.spec.plugins, shrunk.result.spec.kafka_code),
    )
    (failure := failure_of(shrunk)).add_to(screen)
    for label, lines in finding_rows(failure.violation.kafka_findings):
        screen.listed(label, lines, hang=2)
    output.add_header(screen, cluster_of(shrunk.result))
    screen.show()


def failure_of(shrunk: Shrunk) -> FailureSummary:
    """Return the minimal failure. If it could not be stored, it has no command."""
    violation = next(
        violation for violation in lowest_first(report_of(shrunk.result).violations) if violation.rule == shrunk.rule
    )
    directory = shrunk.result.run_directory
    replay = (
        None
        if directory is None
        else output.replay_line(str(directory), plugins=shrunk.result.spec.plugins, code=shrunk.result.spec.kafka_code)
    )
    size = sizes(shrunk.before, shrunk.after) + ("" if shrunk.finished else "; shrinking was cut short")
    return FailureSummary(
        violation,
        (),
        replay,
        directory,
        partial(_add_size, shrunk),
        shrunk=size,
        schedule=schedule_lines(shrunk.result.spec.schedule),
    )


def failures_of(shrunk: Mapping[str, Shrunk]) -> dict[str, FailureSummary]:
    """Return the minimal failure of each rule."""
    return {rule: failure_of(minimal) for rule, minimal in shrunk.items()}


def _add_size(shrunk: Shrunk, screen: Screen) -> None:
    """Add the size of the minimal failure, its faults and its operations."""
    spec = shrunk.result.spec
    effort = f"   ({count(shrunk.runs, 'run')}, {clock(shrunk.elapsed_s)})" if screen.verbose else ""
    screen.listed("shrunk", [sizes(shrunk.before, shrunk.after) + effort])
    if shrunk.interrupted:
        screen.listed("shrunk", ["interrupted: this is the smallest failure found so far"], style="yellow")
    elif not shrunk.finished:
        screen.listed("shrunk", ["the time limit was reached: a larger --budget may give less"], style="yellow")
    nodes = f"{shape_words(spec.mode, spec.shape)}, {count(spec.shape.clients, 'client')}"
    screen.listed("shrunk", [nodes + (", constant latencies" if spec.steady else "")], Shown.BACKGROUND)
    screen.listed("faults", schedule_lines(shrunk.result.spec.schedule), Shown.USEFUL, hang=2)
    operations = spec.operations
    lines = [
        f"{rounded_duration(operation.at_us)}: client {operation.client}: {operation.f}{_rest(operation)}"
        for operation in operations[:MAX_OPERATIONS]
    ]
    if len(operations) > MAX_OPERATIONS:
        lines.append(f"and {count(len(operations) - MAX_OPERATIONS, 'more operation')} (spec.json has them)")
    screen.listed("clients", lines, Shown.VERBOSE, hang=2)


def _rest(operation: Op) -> str:
    """Format the remaining fields of an operation."""
    if operation.f == "txn":
        return _transaction(operation)
    words = []
    for name, value in operation.to_data().items():
        if name in _HIDDEN_FIELDS or value is None:
            continue
        shown = "-".join(str(part) for part in value.values()) if isinstance(value, dict) else value
        label = name.removesuffix("_us").replace("_", " ")
        words.append(f"{label}: {rounded_duration(value) if name.endswith('_us') else shown}")
    return f" ({', '.join(words)})" if words else ""


def _transaction(operation: Op) -> str:
    """Format a `txn` as its id and its steps."""
    steps = [f"poll {' and '.join(operation.topics)} for {operation.output}"] if operation.output else []
    steps += map(_step_words, operation.steps)
    timeout = f", timeout {rounded_duration(operation.timeout_us)}" if operation.timeout_us else ""
    return f" {operation.key}{timeout}: {', '.join([*steps, operation.end])}"


def _step_words(step: TransactionStep) -> str:
    if isinstance(step, Send) and not step.key:
        what = "too large " if step.is_too_large else f"{step.count} records " if step.count > 1 else ""
        return f"send {what}to {step.topic}-{step.partition}"
    if isinstance(step, Pause):
        return f"pause {rounded_duration(step.time_us)}"
    return " ".join(map(str, step_to_data(step)))
