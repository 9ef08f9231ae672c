"""`fencepost advise --migration`: tells the user what a migration from ZooKeeper to KRaft would mean for a cluster.

The command calls `numbers` and `check_files` to validate its options, reads the user's files, and then calls
`advise_migration`. The answer, as text, Markdown or JSON, has two parts:

- Readiness: the preconditions of a migration that the brokers' settings do not meet. With one that `blocks`, Kafka
  refuses to migrate. The others are only worth a check. This part alone decides the exit code.
- The steps, from a simulated migration of that size: how long each takes (`advice.figures_us`), the worst effect of one
  crash during it (`advice.crashes`), and how to roll it back. `WORDS` has the fixed texts of each step.
"""

from dataclasses import asdict, replace
from pathlib import Path

from fencepost.harness.advice.assessing import migration
from fencepost.harness.advice.cluster.example import ExampleCluster
from fencepost.harness.advice.wording import migration_words
from fencepost.harness.advice.wording.migration_words import WORDS, basis, sizes, totals, worst
from fencepost.harness.cli.commands.advise.output import escaped
from fencepost.harness.cli.options import (
    pools,
    typed_command,
)
from fencepost.harness.cluster_files.described.description import Description
from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.results.terminal import output
from fencepost.harness.results.terminal.junit import JunitCase, remove_junit, write_junit
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.run_options.configuration_files import mode_of_nodes
from fencepost.harness.run_options.given import ClusterOptions
from fencepost.harness.run_options.run_spec import RunOptions
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.runtime.text.printer import Printer
from fencepost.histories.errors import EXIT_INVALID, EXIT_VALID, InputError
from fencepost.histories.text.durations import measured_duration
from fencepost.model.configuration.startup import PROTOCOL_VERSION

MOST_PARTITIONS = 100_000
_PARTITIONS_PER_TOPIC = 10
_NOT_READY = "NOT READY: Kafka refuses to migrate this configuration"


def check_files(options: ClusterOptions, description: Description) -> None:
    """Raise InputError for a cluster that is in KRaft mode already."""
    if options.mode not in (None, "migration"):
        raise InputError(f"--mode {options.mode}: leave it out with --migration, which is a mode of its own")
    nodes = description.nodes
    if mode_of_nodes(nodes) == "kraft":
        first_file, _ = nodes[0]
        raise InputError(
            f"{first_file}: process.roles is for KRaft, so there is nothing to migrate; give the file "
            "that a broker on ZooKeeper reads, or leave --migration out"
        )


def numbers(partitions: int | None, topics: int | None) -> tuple[int, int]:
    """Return (partitions, topics), with defaults for those not given. Raises InputError."""
    count = partitions or (1_000 if topics is None else topics * _PARTITIONS_PER_TOPIC)
    if count > MOST_PARTITIONS:
        raise InputError(f"--partitions {count}: must be at most {MOST_PARTITIONS:,}")
    if topics is not None and topics > count:
        raise InputError(f"--topics {topics}: there are only {count} partitions; each topic has at least one")
    return count, topics or -(-count // _PARTITIONS_PER_TOPIC)  # rounded up


def advise_migration(
    asked: RunOptions,
    partitions: int,
    topics: int,
    jobs: int,
    form: str,
    dask: str | None,
    junit: Path | None,
    example: ExampleCluster | None,
) -> int:
    """Print the answer in the given format. The exit code is 1 if a setting blocks the migration.

    asked: what was read from the options and files: the cluster to simulate (`spec`), its unmet `preconditions`, and
    the settings that are not simulated but could matter (`may_decide`, in words `warnings`).
    jobs, dask: where the simulations run: in so many processes, or on this Dask cluster.
    """
    spec = replace(asked.spec, draws_cluster=False)  # no random settings
    cluster = cluster_under_test(spec)  # its description for the output
    is_blocked = any(precondition.blocks for precondition in asked.preconditions)
    upgraded = dict(spec.properties)
    if is_blocked:
        # Simulate the cluster after the needed changes. Its inter.broker.protocol.version may be too old to migrate.
        upgraded.pop(PROTOCOL_VERSION, None)
    benchmark = migration.benchmark_cluster(replace(spec, properties=upgraded), partitions, topics)
    remove_junit(junit)
    if example and form != "json":
        Printer().line(example.sentence)
    if form == "text":
        output.print_cluster(cluster, asked.warnings)
    with pools(dask, jobs) as make_pool, ProgressDisplay() as watch:
        advice = migration.advise_migration(benchmark, jobs, watch, make_pool)
    if form == "json":
        readiness = {
            "ready": not is_blocked,
            "preconditions": [precondition._asdict() for precondition in asked.preconditions],
        }
        # "judged" is the configuration that was simulated.
        data = {"judged": cluster.to_data(), **migration_words.to_data(advice), "may_decide": asked.may_decide}
        output.print_json(data | readiness | {"example_cluster": example and asdict(example)})
    elif form == "markdown":
        # `surprises` are remarks on settings that may not do what the user expects.
        _print_markdown(advice, [*cluster.lines(), *cluster.surprises, *asked.warnings], asked)
    else:
        _print_text(advice, asked)
    details = (*_preconditions(asked, blocks=True), f"replay: {typed_command()}")
    write_junit(
        junit, "advise", lambda: [JunitCase("migration", "invalid" if is_blocked else "valid", _NOT_READY, details)]
    )
    return EXIT_INVALID if is_blocked else EXIT_VALID


def _preconditions(asked: RunOptions, blocks: bool) -> list[str]:
    return [
        f"{precondition.setting}: {precondition.problem}; {precondition.remedy}"
        for precondition in asked.preconditions
        if precondition.blocks == blocks
    ]


def _print_text(advice: migration.MigrationAdvice, asked: RunOptions) -> None:
    page = Printer()
    page.line()
    if blocking := _preconditions(asked, blocks=True):
        page.line((_NOT_READY, "bold"))
        page.listed("change", blocking, indent=2)
        page.line()
    heading = "After these changes, with" if blocking else "From ZooKeeper to KRaft with"
    page.line(
        (f"{heading} {sizes(advice)}", "bold"), "  ", (f"ABOUT {measured_duration(advice.figures_us['total'])}", "bold")
    )
    if notes := _preconditions(asked, blocks=False):
        page.listed("check", notes, indent=2)
    page.listed("downtime", [totals(advice)], indent=2)
    for number, (step, words) in enumerate(WORDS.items(), 1):
        page.line((f"  {number} {words.does}", "bold"), f"  {measured_duration(advice.figures_us[step])}")
        page.listed("worst   ", [worst(advice.crashes[step])], indent=4)
        page.listed("rollback", [words.back], indent=4)
    page.line(f"  Times are {basis(advice)}; your own pauses come on top.", hang=2, style="dim")


def _print_markdown(advice: migration.MigrationAdvice, cluster: list[str], asked: RunOptions) -> None:
    blocking = [f"- {escaped(line)}" for line in _preconditions(asked, blocks=True)]
    notes = [f"- {escaped(line)}" for line in _preconditions(asked, blocks=False)]
    lines = [
        *(f"> {escaped(line)}  " for line in cluster),
        "",
        *([f"**{_NOT_READY}**", "", *blocking, ""] if blocking else []),
        *(["Check before you begin:", "", *notes, ""] if notes else []),
        f"**From ZooKeeper to KRaft with {sizes(advice)}** about "
        f"{measured_duration(advice.figures_us['total'])}; {totals(advice)}",
        "",
        "| step | takes | worst single crash | rollback |",
        "| --- | --- | --- | --- |",
    ]
    lines += [
        f"| {number}. {words.does} | {measured_duration(advice.figures_us[step])} | {worst(advice.crashes[step])} | "
        f"{words.back} |"
        for number, (step, words) in enumerate(WORDS.items(), 1)
    ]
    say(*lines, "", f"Times are {basis(advice)}; your own pauses come on top.")
