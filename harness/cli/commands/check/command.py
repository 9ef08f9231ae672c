"""`fencepost check`: checks a stored run again, or checks any history against a model."""

import json
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

import click

from fencepost.harness.cli import completion
from fencepost.harness.cli import options as shared
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    chosen_run,
    declared,
    memory_error_as_input_error,
    refuse,
    typed_command,
)
from fencepost.harness.cli.values import FLAG, PATH, SIZE, TIME, Choice, FileOrName, Name, Text
from fencepost.harness.options.given import VerdictOptions, reads
from fencepost.harness.runtime.text.plain import say
from fencepost.histories.errors import EXIT_CODES, EXIT_VALID, InputError
from fencepost.histories.foreign.names import mapping_of

if TYPE_CHECKING:
    from fencepost.harness.results.history_check import HistoryResult

_LEVEL = Name("level", completion.levels, "serializable")
_MODEL_OPTION = Name("name=value", completion.contract_options, "x=yes")


class CheckOptions(VerdictOptions):
    history: tuple[Path, ...]
    model: str | None = None
    models: bool
    level: tuple[str, ...]
    per_key: bool | None = None
    initial: str | None = None
    only: str | None = None
    format: str | None = None
    field: tuple[str, ...]
    function: tuple[str, ...]
    timeout: int | None = None
    memory: int | None = None
    option: tuple[str, ...]
    engine: Literal["auto", "pure", "compiled"] = "auto"
    explain: bool
    report: Path | None = None


@click.command(
    cls=GroupedCommand,
    first=("model", "models", "initial"),
)
@click.argument("history", metavar="[RUN_DIR|HISTORY...|-]", type=FileOrName(completion.run_directories), nargs=-1)
@shared.STORE_OF_RUN
@Option(
    "--model",
    Name("name", completion.contracts, "register"),
    "What the system should behave like: a name such as cas-register (see --models), or your FILE.py:Class.",
)
@Option("--models", FLAG, "List the models.")
@Option("--level", _LEVEL, "The isolation level of transactions; by default strict-serializable.", multiple=True)
@Option(
    "--per-key/--whole per_key",
    FLAG,
    "Read each value as [key value] and check the keys separately, or check the history as one object.",
    default=None,
)
@Option("--initial", Text("JSON"), "The object's initial value, such as 0 or '{\"x\": 0}'.")
@Option("--only", Text("F,F"), "Keep only these functions.")
@declared(*shared.HISTORY_FORMAT)
@Option("--time-limit timeout", TIME, "Wall-clock limit; if it is exceeded, the verdict is UNKNOWN.", "60s")
@Option("--memory", SIZE, "Memory limit; if it is exceeded, the verdict is UNKNOWN.", "2GiB")
@Option("--option", _MODEL_OPTION, "A model's option, such as exact=no.", multiple=True)
@Option("--engine", Choice(["auto", "pure", "compiled"]), "The search engine.", "auto")
@Option("--explain", FLAG, "Print the full counterexample.")
@Option("--report", PATH, "Write an HTML page that shows the history and its violations.")
@shared.PLUGIN.here("For a stored run.")
@declared(shared.STRICT.here("For a stored run."), shared.JUNIT, shared.VERBOSE, shared.JSON)
@reads(CheckOptions)
def check(options: CheckOptions) -> int:
    """Check a stored run again, or check any history against a model.

    \b
    fencepost check store/kraft-7
    fencepost check history.edn --model cas-register --initial 0
    fencepost check history.edn --model list-append --level serializable
    fencepost check history.edn --model account.py:Account --report why.html
    fencepost check client-*.json --model kv
    zcat history.jsonl.gz | fencepost check - --model kv --time-limit 5m

    Without --model, all of Fencepost's checkers check a stored run (by default the latest). With --model, the history
    may be EDN, JSON Lines, Porcupine's JSON, a Jepsen log, or a file of Plume, PolySI, dbcop or S2. It may be gzipped.
    """
    if options.models or options.model is not None:
        refuse(["plugins"], "cannot be used with --model or --models; it is for runs of Fencepost")
    if options.models:
        if options.junit is not None:
            raise InputError("--junit: cannot be used with --models, which checks nothing")
        return _list(options.as_json)
    if options.report is not None:
        from fencepost.harness.results.report.writing import check_report

        check_report(options.report, "--report")
    if options.model is not None:
        if not options.history:
            raise InputError("--model: name the history to check: a file, a run directory, or - for standard input")
        if options.no_excuses:
            raise InputError("--strict: cannot be used with --model; it is for runs of Fencepost")
        with memory_error_as_input_error(options.history[0]):
            return _check_against_model(
                options.history, options.model, replace(options, explain=options.explain or options.verbose)
            )
    refuse(vars(options).keys() - {"history", "report", *vars(VerdictOptions())}, "use it with --model")
    if options.history[1:]:
        raise InputError("several files are one history only with --model; check stored runs one at a time")
    return _recheck(chosen_run(next(iter(options.history), None), options.store), options)


def _recheck(history: Path, options: CheckOptions) -> int:
    from fencepost.harness.results.report.writing import read_with_report, write_report
    from fencepost.harness.results.runs import recheck
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.junit import case_of, remove_junit, write_junit
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.histories.formats import RUN, format_of

    found = format_of(history)
    if found not in (RUN, None):
        raise InputError(
            f"{history}: this is a history in {found}, not a run of Fencepost; choose a model to check it "
            "against, such as --model register (`fencepost check --models` lists them all)"
        )
    with ProgressDisplay(on_start=lambda: remove_junit(options.junit)) as watch:
        checked = recheck.recheck(history, False if options.no_excuses else None, watch, options.plugins)
        if options.report is not None:
            watch.begin(f"writing the report of {history}")
            write_report(read_with_report(history, checked.report), options.report)
    if options.as_json:
        output.print_json(checked.to_data())
    else:
        output.print_check(checked, options.verbose, options.report)
    report = checked.report
    replay = (
        output.replay_line(str(history), plugins=report.plugins, code=report.kafka_code)
        if history.is_dir()
        else typed_command()
    )
    write_junit(options.junit, "check", lambda: [case_of(str(history), report, replay, notes=checked.notes)])
    return EXIT_CODES[report.verdict]


def _check_against_model(history: tuple[Path, ...], model: str, options: CheckOptions) -> int:
    from fencepost.harness.cli.commands.check import output as check_output
    from fencepost.harness.results import history_check
    from fencepost.harness.results.checking.outcome import NO_ENGINE
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.runtime.text.results import print_json

    fields = mapping_of("--field", options.field)
    functions = mapping_of("--function", options.function)
    timeout_s = history_check.TIMEOUT_S if options.timeout is None else options.timeout / 1_000_000
    with ProgressDisplay(limit_s=timeout_s, on_start=lambda: _remove_junit(options.junit)) as watch:
        result = history_check.check_history(
            history,
            model,
            format=options.format,
            level=options.level,
            per_key=options.per_key,
            initial=_initial(options.initial),
            only=[f for f in (options.only or "").split(",") if f],
            fields=fields,
            functions=functions,
            options=options.option,
            engine=options.engine,
            timeout_s=timeout_s,
            explain=options.explain,
            watch=watch,
            report=options.report,
            orders=options.as_json,
            memory_bytes=history_check.MEMORY_BYTES if options.memory is None else options.memory,
        )
    summary = history_check.summary_of(result)
    if options.as_json:
        print_json(result.data)
    else:
        check_output.print_result(result, options.explain)
    if options.report is not None and summary.engine != NO_ENGINE and not options.as_json:
        say(f"report   {options.report}")
    if options.junit is not None:
        _write_junit(options.junit, " ".join(map(str, history)), result)
    return EXIT_CODES[result.verdict]


def _remove_junit(junit: Path | None) -> None:
    if junit is not None:  # the module imports Kafka's checkers
        from fencepost.harness.results.terminal.junit import remove_junit

        remove_junit(junit)


def _write_junit(junit: Path, history: str, result: HistoryResult) -> None:
    from fencepost.harness.results.history_check import summary_of
    from fencepost.harness.results.terminal.junit import JunitCase, write_junit

    summary = summary_of(result)
    lines = (*(summary.words.splitlines() or result.evidence.gaps), *summary.notes, f"replay: {typed_command()}")
    case = JunitCase(history, result.verdict, lines[0], lines, summary.elapsed_s, tuple(summary.notes))
    write_junit(junit, "check", lambda: [case])


def _initial(text: str | None) -> Any:
    if text is None:
        return None

    def without_repeats(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        if len(dict(pairs)) < len(pairs):
            raise InputError("--initial: it names a key twice; give each once")
        return dict(pairs)

    try:
        return json.loads(text, object_pairs_hook=without_repeats)
    except ValueError, RecursionError:
        raise InputError(f"--initial {text}: not JSON; a string needs quotation marks, as in '\"a\"'") from None


def _list(as_json: bool) -> int:
    from fencepost.harness.cli.commands.check import output as check_output
    from fencepost.harness.results.checking.models import model_descriptions

    check_output.print_models(model_descriptions(), as_json)
    return EXIT_VALID
