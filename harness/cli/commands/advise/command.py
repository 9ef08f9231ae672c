"""`fencepost advise`: which failures lose data or stop this cluster, and which changes help?

The command reads the user's files or running cluster, simulates failures of it, and prints a table.

This module declares the options and calls the steps in order. Its imports are late, so that `--help` is fast.
"""

import contextlib
import textwrap
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    declared,
    pools,
    refuse,
)
from fencepost.harness.cli.values import FLAG, PATH, Choice, IntRange, Name, Text
from fencepost.harness.options.cluster_files.described.facts import FactName
from fencepost.harness.options.given import SimulationOptions, reads
from fencepost.harness.tools.advice.results.rows import EXPIRED_RECORDS, ROWS
from fencepost.histories.errors import EXIT_CODES, EXIT_VALID, InputError
from fencepost.histories.text.suggestions import did_you_mean

if TYPE_CHECKING:
    from fencepost.harness.cli.commands.advise.output import Answer
    from fencepost.harness.options.cluster_files.described.description import Description
    from fencepost.harness.options.planning import RunOptions
    from fencepost.harness.tools.advice.assessing.assessment import AssessmentOptions
    from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
    from fencepost.harness.tools.advice.retention.forecast import RetentionForecast

#: An enumerated failure is small already, so a few runs remove most of what is not needed.
_SHRINK_SECONDS, _SHRINK_RUNS = 20, 16


_ROWS = Name("row,...", lambda _: ROWS, "broker,disk", many=True)
_FACTS = Name("fact,...", lambda _: [name.value for name in FactName], "separate-machines", many=True)


def _listing(title: str, names: Iterable[str]) -> str:
    lines = textwrap.wrap(", ".join(names), 76, initial_indent="  ", subsequent_indent="  ", break_on_hyphens=False)
    return "\n".join(("\b", f"{title}:", *lines))


#: The shared options that have other defaults here.
_OWN = ("kafka_version", "brokers")
#: The options that need the table of failures.
_OF_TABLE = (
    "must_survive",
    "rows",
    "permanent",
    "not_a_store",
    "volume_size",
    "patch",
    "reassignment",
)
_LISTS = f"{_listing('Rows', ROWS)}\n\n{_listing('Facts', FactName)}"


class AdviseOptions(SimulationOptions):
    paths: tuple[Path, ...]
    must_survive: tuple[str, ...]
    must_stay_writable: tuple[str, ...]
    rows: tuple[str, ...]
    show_input: bool
    planned: tuple[Path, ...]
    must_roll_back: bool
    permanent: tuple[str, ...]
    ordinary_topics: tuple[str, ...]
    volume_size: str | None = None
    patch: bool
    reassignment: bool
    migration: bool
    partitions: int | None = None
    topics: int | None = None
    runs: int
    first: int
    budget: int | None = None
    form: str
    jobs: int
    dask: str | None = None
    # It does not offer these shared options.
    no_excuses: bool = True
    workload_kind: str = "plain"
    has_own_workload: bool = True


@click.command(
    cls=GroupedCommand,
    first=("cluster-file", "bootstrap-server", "must-survive"),
    beside={"format": "json"},
    short_help="Answer whether your cluster can lose data, and what to change.",
    epilog=_LISTS,
)
@Option(
    "--must-survive",
    _ROWS,
    "For CI: exit with 1 only if one of these failures loses data. Use the names in the output table, such as "
    "broker,disk.",
    multiple=True,
)
@Option(
    "--must-stay-writable",
    _ROWS,
    "For CI: exit with 1 if one of these failures blocks writes until it is repaired. With --planned or "
    "--migration it needs no row.",
    multiple=True,
    is_flag=False,
    flag_value="",
)
@Option(
    "--rows",
    _ROWS,
    "Simulate only these failures, plus those in --must-survive and --must-stay-writable.",
    "all",
    multiple=True,
)
@Option("--show-input", FLAG, "Print only what was read: nodes, settings, topics and facts. Nothing is simulated.")
@Option("--assume", _FACTS, "Assert facts that the files do not show, or that differ in production.", multiple=True)
@Option("--permanent", Text("topic,..."), "Topics whose records must never expire. * matches any text.", multiple=True)
@Option(
    "--ordinary-topics",
    Text("topic,..."),
    "Treat these topics as ordinary ones, even if their names suggest that they hold the state of a tool such as "
    "Connect.",
    multiple=True,
)
@Option("--volume-size", Text("size"), "Each broker's space for logs, such as 500Gi.", "as your files or brokers say")
@Option("--chart-version", Text("X.Y.Z"), "The version of Bitnami's chart.", "as Chart.yaml or the image's tag says")
@Option("--patch", FLAG, "Print the needed changes as a diff for `git apply`. No file is changed.")
@Option(
    "--reassignment", FLAG, "Print a kafka-reassign-partitions plan that adds the replicas which existing topics need."
)
@Option("--kafka-version", Text("X.Y"), "Your release of Kafka.", "as your files say, else 4.0, or 3.9 with ZooKeeper")
@Option(
    "--planned",
    PATH,
    "Simulate a rolling update from your current files to these. Exit with 1 if a step is unsafe.",
    multiple=True,
)
@Option("--must-roll-back", FLAG, "With --planned: also exit with 1 if a step cannot be rolled back.")
@Option("--migration", FLAG, "Assess a migration to KRaft instead: each step's time, worst crash and rollback.")
@Option("--partitions", IntRange(1, 1000), "With --migration: number of partitions.", "1000")
@Option("--topics", IntRange(1, 100), "With --migration: number of topics.", "a tenth of the partitions")
@shared.RUNS.here("These runs add random faults to the fixed list of failures.", default=12)
@declared(shared.FIRST_SEED, shared.DURATION.here(default="15s"), shared.FAULTS.here(default="core"))
@shared.BUDGET.here("0 skips it.", f"{_SHRINK_SECONDS}s, and at most {_SHRINK_RUNS} runs", default=None)
@Option(
    "--format form",
    Choice(["text", "markdown", "json"]),
    "The output format. Markdown is useful for tickets.",
    default="text",
)
@Option("--verbose", FLAG, "Print all rows and groups of topics, the costs of changes, assumptions, stalls and flaws.")
@shared.BOOTSTRAP_SERVER.here("Its brokers, racks, quorum, settings and topics are read; nothing is changed.")
@declared(shared.COMMAND_CONFIG, *(option for option in shared.SIMULATED_CLUSTER if option.name not in _OWN))
@shared.BROKERS
@declared(shared.JOBS, shared.DASK, shared.STORE, shared.JUNIT, shared.JSON)
@click.argument("paths", nargs=-1, type=PATH, metavar="[FILE]...")
@reads(AdviseOptions)
def advise(options: AdviseOptions) -> int:
    """Find out which failures lose data or stop your cluster, and which changes help.

    \b
    fencepost advise --server-properties server.properties
    fencepost advise compose.yaml --must-survive broker,disk
    fencepost advise --cluster-file values.yaml --patch | git apply
    fencepost advise --cluster-file today/ --planned planned/
    helm template shop ./chart | fencepost advise --cluster-file -
    fencepost advise --bootstrap-server localhost:9092 --format markdown
    fencepost advise --server-properties server.properties --migration --partitions 4000

    FILE is short for --cluster-file FILE.

    Each kind of failure is simulated on each role, alone, in pairs and during maintenance. The output lists the
    recommended changes, and then one row per failure, mildest first. The exit code is 1 if any row loses data, unless
    --must-survive or --must-stay-writable names the rows that count. Otherwise it is 2 if an outcome is unknown. With
    --migration it is 1 if the migration is refused or fails, and 2 if some input is untested.
    """
    from fencepost.harness.cli.commands.advise import given_input as advise_input
    from fencepost.harness.cli.commands.advise import migration as migration_advice
    from fencepost.harness.cli.commands.advise import planned as planned_advice
    from fencepost.harness.options.configuration_files import describe_cluster
    from fencepost.harness.options.planning import Purpose, plan_run
    from fencepost.harness.tools.advice.planned.migration_progress import is_in_progress

    options = replace(options, cluster_file=(*options.cluster_file, *options.paths))
    form = "json" if options.as_json else options.form
    for is_given, name, other in (
        (options.patch, "patch", "reassignment"),
        (options.reassignment, "reassignment", "patch"),
    ):
        if is_given:
            refuse((other, "migration", "form", "as_json", "verbose"), f"cannot be used with --{name}; use one of them")
            options = replace(options, budget=0)  # no minimal failure is printed, so none is shrunk
    if options.show_input:
        refuse(
            ("must_survive", "must_stay_writable", "rows", "junit", "patch", "reassignment", "migration"),
            "cannot be used with --show-input, which assesses nothing; use one of them",
        )
    if not options.migration:
        refuse(("partitions", "topics"), "use it with --migration")
    if options.planned:
        return _advise_planned(options, form)
    refuse(("must_roll_back",), "use it with --planned")
    if not options.migration:
        return _advise_failures(options, form)
    refuse(
        (
            "must_survive",
            "rows",
            "permanent",
            "not_a_store",
            "volume_size",
        ),
        "cannot be used with --migration, which has no table",
    )
    counts = migration_advice.numbers(options.partitions, options.topics)
    description = describe_cluster(options)
    migration_advice.assume_release(description, options.kafka_version)
    vouched, rows = _vouched(options), _writable_rows(options)
    if is_in_progress(description):
        return planned_advice.print_progress(description, form, options, vouched, rows)
    migration_advice.check_files(options, description)
    options = replace(options, mode="migration", kafka_version=None, profile=options.profile or "kafka-defaults")
    asked = plan_run(options.first, options, Purpose.MIGRATION, description=description).printed()
    rehearsal = migration_advice.readiness(asked, description, options, vouched, rows)
    return migration_advice.advise_migration(
        asked,
        rehearsal,
        *counts,
        options.jobs,
        form,
        options.dask,
        junit=options.junit,
        example=advise_input.example_of(options, asked),
    )


def _advise_planned(options: AdviseOptions, form: str) -> int:
    from fencepost.harness.cli.commands.advise import planned as planned_advice
    from fencepost.harness.options.configuration_files import describe_cluster
    from fencepost.harness.results.runs.store import check_store
    from fencepost.harness.results.terminal.junit import remove_junit
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.tools.advice.planned.rehearsal import Rehearsal, rehearse

    refuse(
        (*_OF_TABLE, "show_input", "migration", "bootstrap_server", "mode"),
        "cannot be used with --planned, which compares files, and whose exit code is its gate",
    )
    change = planned_advice.read_change(
        options.first, options, describe_cluster(options), options.planned, _vouched(options)
    )
    rehearsal = Rehearsal(change, options.must_roll_back, _writable_rows(options))
    check_store(options.store)
    remove_junit(options.junit)
    with pools(options.dask, options.jobs) as make_pool, ProgressDisplay() as watch:
        rehearse(rehearsal, options.jobs, make_pool, watch)
    return planned_advice.print_rehearsal(rehearsal, options, form)


def _advise_failures(options: AdviseOptions, form: str) -> int:
    from fencepost.harness.cli.commands.advise import given_input as advise_input
    from fencepost.harness.cli.commands.advise import output as advise_output
    from fencepost.harness.cli.commands.advise import patch as advise_patch
    from fencepost.harness.cli.commands.advise import planned as planned_advice
    from fencepost.harness.cli.commands.advise.migration import assume_release
    from fencepost.harness.cli.commands.common import shrink_output
    from fencepost.harness.options.configuration_files import describe_cluster, named
    from fencepost.harness.options.planning import Purpose, plan_run
    from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
    from fencepost.harness.results.runs.store import check_store
    from fencepost.harness.results.terminal.junit import remove_junit
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.spec import release_defaults
    from fencepost.harness.spec.as_released import model_of
    from fencepost.harness.tools.advice.assessing import assessment, inputs
    from fencepost.harness.tools.advice.cluster.deployment import deployment_of
    from fencepost.harness.tools.advice.failures.stalls import measure_stalls
    from fencepost.harness.tools.advice.fixes.remedies import remedies_of, with_fitting_limits
    from fencepost.harness.tools.advice.planned import migration_progress
    from fencepost.model.configuration.effective import SHORTENED_BY

    plan, is_short = _plan(options, form), form == "text" and not options.verbose
    # Read the cluster. The spec is the input of its simulation, here without any random settings.
    description = describe_cluster(options)
    progress = migration_progress.progress_of(description) if migration_progress.is_migrating(description) else None
    if progress and migration_progress.has_both_modes(description):
        refuse(
            (*_OF_TABLE, "must_stay_writable"),
            "the files are those of a migration in progress, which has no table; use --migration",
        )
        assume_release(description, options.kafka_version)
        return planned_advice.print_progress(description, form, options, _vouched(options))
    if progress:
        description.release = description.release or migration_progress.MIGRATING_RELEASE
    asked = plan_run(options.first, options, Purpose.TOPICS, description=description)
    asked = _without_retention(asked if is_short else asked.printed())
    given = asked.configuration
    assert given is not None
    release = release_defaults.release_of(asked.spec.mode, options.kafka_version, asked.release)
    spec = release_defaults.with_release_defaults(replace(asked.spec, draws_cluster=False), release)
    typed = named("--broker-property", options.broker_property)
    deployment = deployment_of(given.description, spec, _vouched(options), typed)
    # Topics with the same settings form a group, which is simulated once.
    groups = inputs.subjects_of(
        spec, given.description, asked.weak_partitions, [given.producers, given.consumers], deployment, typed
    )
    known = inputs.circumstances_of(release, given.description, given.topics, bool(given.consumers.items))
    forecast = _forecast(options, given.description, groups)
    deployment = deployment_of(given.description, spec, _vouched(options), typed, forecast.open_facts())
    known = replace(known, deployment=deployment, forecast=forecast, example=advise_input.example_of(options, asked))
    cluster = replace(cluster_under_test(spec), release=release.name, model=model_of(spec, release.name))
    if options.show_input:
        advise_input.print_input(asked, cluster, known, form)
        return EXIT_VALID
    assessment.check_gates(groups, plan, known.forecast)
    check_store(plan.store)
    remove_junit(options.junit)
    # Simulate the failures of each row, and shrink a run that loses data.
    with pools(options.dask, options.jobs) as make_pool, ProgressDisplay() as watch:
        advice = assessment.advise(
            groups, release, replace(plan, make_pool=make_pool), watch, shrink_output.progress_callback(watch), known
        )
    # Without files the timeouts are a tenth of Kafka's defaults, unless the user has asked for exactly those.
    times = SHORTENED_BY if spec.profile == "campaign" and options.profile is None else cluster.times_divided_by
    # Only the long answer says how long consumers stall. Ctrl-C skips that measurement.
    stalls = None
    if not is_short and not advice.interrupted:
        with contextlib.suppress(KeyboardInterrupt), ProgressDisplay() as watch:
            watch.begin("simulating an open transaction and rebalances")
            stalls = measure_stalls(groups[0].spec, is_shortened=times > 1)
    # Turn the proposed changes into edits of the user's files and a reassignment, and print the answer.
    advice = with_fitting_limits(advice)
    remedies = remedies_of(advice, advise_patch.given_input(given, options.producer_properties))
    answer = advise_output.Answer(
        advice, asked, cluster, times=times, remedies=remedies, stalls=stalls, migration=progress
    )
    _print_answer(answer, options, form)
    return EXIT_CODES[advice.verdict if advice.gate_verdict is None else advice.gate_verdict]


def _print_answer(answer: Answer, options: AdviseOptions, form: str) -> None:
    from fencepost.harness.cli.commands.advise import output as advise_output
    from fencepost.harness.cli.commands.advise import patch as advise_patch
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.junit import write_junit

    advice = answer.advice
    if options.patch:
        advise_patch.print_patch(answer)
    elif options.reassignment:
        advise_patch.print_reassignment(answer)
    elif form == "json":
        output.print_json(advise_output.to_data(answer))
    elif form == "text" and not options.verbose:
        advise_output.print_screen(answer)
    else:
        (advise_output.print_markdown if form == "markdown" else advise_output.print_text)(answer)
    output.warn_unstored([advice.lost, advice.shrunk.unstored if advice.shrunk else None])
    write_junit(options.junit, "advise", lambda: advise_output.junit_cases(answer))


def _plan(options: AdviseOptions, form: str) -> AssessmentOptions:
    from fencepost.harness.tools.advice.assessing.assessment import AssessmentOptions

    first, budget_us = options.first, options.budget
    must_survive = _rows("--must-survive", options.must_survive)
    if options.permanent and (must_survive or options.must_stay_writable):
        must_survive = tuple(dict.fromkeys((*must_survive, EXPIRED_RECORDS)))
    return AssessmentOptions(
        range(first, first + options.runs),
        options.jobs,
        options.store,
        _SHRINK_SECONDS if budget_us is None else budget_us / 1_000_000,
        must_survive,
        _rows("--must-stay-writable", options.must_stay_writable),
        explains_threats=form == "json",
        shrink_runs=_SHRINK_RUNS if budget_us is None else None,
        only_rows=_rows("--rows", options.rows),
    )


def _rows(option: str, texts: Iterable[str]) -> tuple[str, ...]:
    """The rows that an option names. An empty list, as from an unset variable, must not pass as a gate."""
    rows = [row.strip().lower() for given in texts for row in given.split(",")]
    if not all(rows):
        raise InputError(f"{option}: a row's name is empty; give names such as broker,disk")
    return tuple(dict.fromkeys(rows))


def _writable_rows(options: AdviseOptions) -> tuple[str, ...]:
    """Return the rows of --must-stay-writable for a rehearsal. Raises InputError for one that it does not answer."""
    from fencepost.harness.tools.advice.planned.effects import ROLL, WRITABLE_ROWS

    rows = _rows("--must-stay-writable", (given or ROLL for given in options.must_stay_writable))
    for row in rows:
        if row not in WRITABLE_ROWS:
            raise InputError(
                f"--must-stay-writable {row}: a rehearsal has only the rows {' and '.join(WRITABLE_ROWS)}; "
                "for others, assess the files alone"
            )
    return rows


def _forecast(options: AdviseOptions, description: Description, groups: list[AdviceSubject]) -> RetentionForecast:
    """Compare retention with the volumes and the topics' purposes. Raises InputError for a wrong option."""
    from fencepost.harness.options.cluster_files.described.volumes import quantity_bytes
    from fencepost.harness.options.configuration_files import named
    from fencepost.harness.tools.advice.retention.forecast import RetentionOptions, forecast_of

    def topics(option: str, texts: Iterable[str]) -> list[str]:
        found = [topic.strip() for given in texts for topic in given.split(",")]
        if not all(found):
            raise InputError(f"{option}: a topic's name is empty; give names such as ledger,audit-*")
        return found

    size = options.volume_size
    if size is not None and (size.isdigit() or quantity_bytes(size) is None):
        raise InputError(f"--volume-size {size}: must be a size with its unit, such as 500Gi or 2TB")
    given = RetentionOptions(
        brokers=groups[0].spec.shape.brokers,
        has_new_topics=any(group.has_new_topics for group in groups),
        permanent=topics("--permanent", options.permanent),
        not_stores=topics("--ordinary-topics", options.ordinary_topics),
        volume_bytes=quantity_bytes(size) if size else None,
        of_brokers=named("--broker-property", options.broker_property),
        of_topics=named("--topic-config", options.topic_config),
    )
    return forecast_of(description, given)


def _vouched(options: AdviseOptions) -> set[FactName]:
    """Return the facts that --assume names. Raises InputError for an unknown one."""
    known = [name.value for name in FactName]
    names = [name.strip().lower() for given in options.assume for name in given.split(",")]
    for name in names:
        if name not in known:
            hint = did_you_mean(name, known, listed_by="fencepost advise --help")
            raise InputError(f"--assume {name}: there is no such fact; {hint}")
    return set(map(FactName, names))


def _without_retention(asked: RunOptions) -> RunOptions:
    """Remove the settings that delete records on purpose, such as retention.

    A record that has expired could not show a loss.
    """
    from fencepost.model.configuration.known import LOG_PROPERTIES

    spec = asked.spec
    unused = [name for name in spec.properties if name.startswith("log.retention.")]
    unused += [name for name in spec.topic_config if name in LOG_PROPERTIES]
    spec = replace(
        spec,
        properties={name: value for name, value in spec.properties.items() if name not in unused},
        topic_config={name: value for name, value in spec.topic_config.items() if name not in unused},
    )
    return asked._replace(spec=spec, not_modelled=[*asked.not_modelled, *unused])
