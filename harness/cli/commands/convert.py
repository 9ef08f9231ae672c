"""`fencepost convert`: writes a history as text, EDN or JSON Lines, or a run as a test, a bug report or a trace."""

import io
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, TYPE_CHECKING

import click

from fencepost.harness.cli import completion
from fencepost.harness.cli import options as shared
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    declared,
    memory_error_as_input_error,
)
from fencepost.harness.cli.values import PATH, TIME, Choice, FileOrName, IntRange, Text
from fencepost.harness.options.given import Options, reads
from fencepost.harness.runtime.output_files import OutputKind, check_output, output_file, require_directory
from fencepost.harness.runtime.text.plain import remark, say
from fencepost.histories.errors import InputError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.names import NameMapping, mapping_of

if TYPE_CHECKING:
    from fencepost.histories.foreign.operations import HistoryOp


#: The output formats for histories. `VIEWERS` has those for whole runs.
WRITTEN = ("edn", "jsonl")
VIEWERS = ("perfetto", "shiviz")
TEXT, PYTEST, BUG_REPORT = "text", "pytest", "bug-report"
#: Other programs write these formats too, so no existing file is replaced.
_CONVERTED = OutputKind("a converted history", None)


class ConvertOptions(Options):
    history: Path | None = None
    store: Path
    to: str
    output: Path | None = None
    format: str | None = None
    field: tuple[str, ...]
    function: tuple[str, ...]
    from_us: int | None = None
    until_us: int | None = None
    node: int | None = None
    key: str | None = None


@click.command(
    cls=GroupedCommand,
    first=("to", "output", "from", "until", "node", "key"),
    short_help="Write a run as text, a test, a bug report, EDN or a trace.",
)
@click.argument("history", metavar="[RUN_DIR|HISTORY|-]", type=FileOrName(completion.run_directories), required=False)
@Option("--to", Choice((TEXT, PYTEST, BUG_REPORT, *WRITTEN, *VIEWERS)), "The format to write.", required=True)
@Option("--output -o", PATH, "The file to write; it must not exist.", "standard output")
@Option("--from from_us", TIME, "With --to text: leave out earlier events.")
@Option("--until until_us", TIME, "With --to text: leave out later events.")
@Option("--node", IntRange(0, 2, "id"), "With --to text: only the events of this node.")
@Option("--key", Text("KEY"), "With --to text: only this partition, topic, group or key.")
@shared.STORE_OF_RUN
@declared(*shared.HISTORY_FORMAT)
@reads(ConvertOptions)
def convert(options: ConvertOptions) -> int:
    """Write a run (default: the latest) as readable text or as a regression test, or a history for other tools.

    \b
    fencepost convert store/kraft-7 --to text --from 3s --key orders-0 | less
    fencepost convert store/kraft-7-shrunk --to pytest -o test_lost_record.py
    fencepost convert store/virtual-kraft-7-shrunk --to bug-report -o report.md
    fencepost convert store/kraft-7 --to edn -o kraft-7.edn
    zcat history.edn.gz | fencepost convert - --to jsonl
    fencepost convert store/kraft-7 --to perfetto -o kraft-7.json

    The text format has one event per line, for `diff`. The pytest format repeats a run as a test. Shrink the
    run first, so that the test is short. A bug report is Markdown for Kafka's issue tracker, without secrets and
    local paths.

    For EDN and JSON Lines, the input can be anything that `fencepost check` reads. Events are sorted by time, and the
    EDN is what Knossos, Elle and Jepsen read. For a Fencepost run, both formats contain only the client operations.
    Perfetto (ui.perfetto.dev) and ShiViz show the whole run.
    """
    if options.output is not None:
        require_directory(options.output, "the output")
        check_output(options.output, _CONVERTED, "--output")
    if options.to != TEXT and (options.from_us, options.until_us, options.node, options.key) != (None,) * 4:
        raise InputError(f"--to {options.to}: --from, --until, --node and --key are for --to text; leave them out")
    if options.to not in WRITTEN:
        if options.field or options.function:
            raise InputError(
                f"--to {options.to}: --field and --function are for --to edn and --to jsonl; leave them out"
            )
        return _write_run(shared.chosen_run(options.history, options.store), options)
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.histories.formats import read_operations, write_edn, write_json_lines
    from fencepost.histories.formats.in_order import as_in_jepsen, in_order
    from fencepost.histories.pairing import has_only_session_order

    history = shared.chosen_run(options.history, options.store)
    reading = ReadContext(NameMapping(mapping_of("--field", options.field), mapping_of("--function", options.function)))
    notes = reading.notes
    with (
        ProgressDisplay(hidden=options.output is None and sys.stdout.isatty()) as watch,
        memory_error_as_input_error(history),
    ):

        def ordered() -> Iterator[HistoryOp]:
            """Read the operations lazily, after the output is open."""
            watch.begin("reading", "lines")
            operations = in_order(watch.each(read_operations(history, options.format, reading=reading)))
            watch.begin("writing", "lines", len(operations))
            if has_only_session_order(operations):
                notes.append(
                    "other tools take the order of the lines as real time: do not let them check a level "
                    "that depends on it, such as strict-serializable"
                )
            if options.to == "edn":
                operations = as_in_jepsen(operations)
                keys = len({str(operation.key) for operation in operations if operation.key is not None})
                if keys > 1:
                    notes.append(f"the {keys} keys are in the field :key, which Knossos ignores")
            yield from watch.each(operations)

        _write({"edn": write_edn, "jsonl": write_json_lines}[options.to], ordered(), options.output)
    for note in (*notes, *reading.gaps):
        say(f"note: {note}", err=True)
    return 0


def _write_run(history: Path, options: ConvertOptions) -> int:
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.histories.formats import RUN, format_of

    to, output = options.to, options.output
    if str(history) == "-" or format_of(history) not in (RUN, None):
        raise InputError(f"--to {to}: {history} is not a Fencepost run; give a run directory, such as store/kraft-7")
    with ProgressDisplay(hidden=output is None and sys.stdout.isatty()) as watch:
        watch.begin(f"converting {history}")
        writers = {PYTEST: _write_test, TEXT: _write_text, BUG_REPORT: _write_bug_report}
        writers.get(to, _write_for_viewer)(history, options)
    return 0


def _write_test(history: Path, options: ConvertOptions) -> None:
    from fencepost.harness.results.report.regression_test import spec_for_test, write_regression_test
    from fencepost.harness.spec.stored_changes import with_missing_reads

    spec, notes = with_missing_reads(spec_for_test(history), str(history))
    remark(*notes)
    _write(write_regression_test, spec, options.output)


def _write_bug_report(history: Path, options: ConvertOptions) -> None:
    from fencepost.harness.results.report.bug_report import bug_report
    from fencepost.harness.results.report.writing import stored_run

    if not history.is_dir():
        raise InputError(f"--to {BUG_REPORT}: {history} has no results; give a run directory, such as store/kraft-7")
    run = stored_run(history)
    _write(lambda text, file: file.writelines([text]), bug_report(run), options.output)
    remark(
        *run.notes, *([] if run.report.shrunk_from else ["a shrunk run makes a shorter report; see `fencepost shrink`"])
    )


def _write_for_viewer(history: Path, options: ConvertOptions) -> None:
    from fencepost.harness.results.report.perfetto import write_perfetto
    from fencepost.harness.results.report.shiviz import write_shiviz
    from fencepost.harness.results.report.writing import read_with_report
    from fencepost.harness.results.runs.report import RunReport

    write = {"perfetto": write_perfetto, "shiviz": write_shiviz}[options.to]
    _write(write, read_with_report(history, RunReport("unknown")), options.output)


def _write_text(history: Path, options: ConvertOptions) -> None:
    from fencepost.harness.results.terminal.event_lines import EventFilter, event_line
    from fencepost.harness.runtime.text.words import NodeNames
    from fencepost.histories.history import read_history
    from fencepost.histories.store import history_file

    run = read_history(history_file(history))
    selected = EventFilter(options.from_us, options.until_us, options.node, options.key)
    events, names = list(filter(selected.matches, run.events)), NodeNames(run.header)
    if not events:
        raise InputError(f"{history}: no event matches; leave out --from, --until, --node or --key")
    lines = (f"{event_line(event, names)}\n" for event in events)
    _write(lambda text, file: file.writelines(text), lines, options.output)
    for note in run.notes:
        say(f"note: {note}", err=True)


def _write[T](write: Callable[[T, IO[str]], None], operations: T, output: Path | None) -> None:
    """Write to a new file, or to standard output."""
    if output is None:
        if isinstance(sys.stdout, io.TextIOWrapper):
            # EDN and JSON are always UTF-8, whatever the terminal's encoding is.
            sys.stdout.reconfigure(encoding="utf-8")
        write(operations, sys.stdout)
    else:
        with output_file(output, _CONVERTED, "--output") as file:
            write(operations, file)
