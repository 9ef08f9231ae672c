"""What `fencepost shrink` shows: how far it is, then what is left of the failure."""

from collections.abc import Callable
from typing import Any

from fencepost.harness.runs.run import report
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.search.shrinking.shrinker import Shrinker, Shrunk, Size
from fencepost.harness.terminal import output
from fencepost.harness.text.fault_words import scheduled_fault_words
from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import count, shape_words
from fencepost.histories.durations import clock, duration

#: How many operations are told.
MAX_OPERATIONS = 15
#: The fields of an operation that are printed elsewhere in its line, or say nothing to a reader.
_TOLD = ("at_us", "client", "f", "retry", "topics", "configs")


def progress_callback(watch: ProgressListener) -> Callable[[Shrinker], None]:
    """What to call after every run of a shrinker, or of one after the other."""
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
    """ "12 faults to 2, 640 operations to 7, 6 nodes to 4, 30 s to 5 s"."""
    return (f"{count(before.faults, 'fault')} to {after.faults}, {count(before.operations, 'operation')} to "
            f"{after.operations}, {count(before.nodes, 'node')} to {after.nodes}, {duration(before.duration_us)} to "
            f"{duration(after.duration_us)}")


def print_shrunk(shrunk: Shrunk) -> None:
    """What is left: faults, operations, the violation, and the replay line."""
    page = Printer()
    spec = shrunk.result.spec
    page.listed("shrunk", [f"{sizes(shrunk.before, shrunk.after)}   ({count(shrunk.runs, 'run')}, "
                           f"{clock(shrunk.elapsed_s)})"])
    if shrunk.interrupted:
        page.line("  interrupted: this is the smallest found by then", style="yellow")
    elif not shrunk.finished:
        page.line("  the time was up: a larger --budget may make it smaller still", style="yellow")
    page.line(f"  {shape_words(spec.mode, spec.shape)}, {count(spec.shape.clients, 'client')}"
              + (", latencies steady" if spec.steady else ""))
    for fault in spec.faults or ():
        page.line(f"  {_when(fault):>12}  {scheduled_fault_words(fault, spec.faults or ())}", hang=16)
    operations = spec.workload or []
    for operation in operations[:MAX_OPERATIONS]:
        page.line(f"  {_when(operation):>12}  client {operation['client']}  {operation['f']}  {_rest(operation)}",
                  hang=16)
    if len(operations) > MAX_OPERATIONS:
        page.line(f"  and {count(len(operations) - MAX_OPERATIONS, 'more operation')} (spec.json has them)")
    violations = report(shrunk.result)["violations"]
    output.print_violation(page, next(one for one in violations if one["rule"] == shrunk.rule))
    if shrunk.result.run_directory is not None:
        output.print_replay_lines(page, output.replay_line(str(shrunk.result.run_directory)), explains=True)
        output.print_report_line(page, shrunk.result.run_directory)


def _when(record: dict[str, Any]) -> str:
    if "at_us" in record:
        return duration(record["at_us"])
    trigger = record["at_point"]
    return f"{trigger['point']} #{trigger['count']}" + (
        f" from {duration(trigger['from_us'])}" if trigger.get("from_us") else "")


def _rest(record: dict[str, Any]) -> str:
    """The other fields, in their order."""
    words = []
    for name, value in record.items():
        if name in _TOLD or value is None:
            continue
        shown = "-".join(str(part) for part in value.values()) if isinstance(value, dict) else value
        words.append(f"{name.removesuffix('_us')} {duration(value) if name.endswith('_us') else shown}")
    return "  ".join(words)
