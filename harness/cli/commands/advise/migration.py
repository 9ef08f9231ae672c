"""`fencepost advise --migration`: tells the user what a migration from ZooKeeper to KRaft would mean for a cluster.

The command calls `numbers` and `check_files` to validate its options, reads the user's files, and then calls
`advise_migration`. The answer, as text, Markdown or JSON, has two parts:

- Readiness: the conclusion from the nodes' releases, the preconditions of their settings, and an ordinary run of the
  steps. This part alone decides the exit code.
- The steps, from a simulated migration of that size: how long each takes (`advice.figures_us`), the worst effect of one
  crash during it (`advice.crashes`), and how to roll it back. `WORDS` has the fixed texts of each step.
"""

from collections.abc import Collection
from dataclasses import asdict, replace
from pathlib import Path

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.verdict import VALID
from fencepost.harness.cli.commands.advise.output import escaped
from fencepost.harness.cli.options import (
    pools,
    typed_command,
)
from fencepost.harness.options.cluster_files.described.description import Description
from fencepost.harness.options.cluster_files.described.facts import FactName
from fencepost.harness.options.configuration_files import mode_of_nodes, named
from fencepost.harness.options.given import ClusterOptions
from fencepost.harness.options.planning import RunOptions
from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.results.terminal import output
from fencepost.harness.results.terminal.guarantees import invariant_lines
from fencepost.harness.results.terminal.junit import JunitCase, remove_junit, write_junit
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.spec.release_defaults import release_of
from fencepost.harness.tools.advice.assessing import migration
from fencepost.harness.tools.advice.cluster.example import ExampleCluster
from fencepost.harness.tools.advice.planned.claims import FileCheck
from fencepost.harness.tools.advice.planned.migration_progress import migrating_releases
from fencepost.harness.tools.advice.planned.migration_rehearsal import MigrationRehearsal, rehearse_migration
from fencepost.harness.tools.advice.wording import migration_words
from fencepost.harness.tools.advice.wording.migration_words import WORDS, basis, sizes, totals, worst
from fencepost.histories.errors import EXIT_CODES, InputError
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


def assume_release(description: Description, release: str | None) -> None:
    """Give the release of --kafka-version to each node whose files state none. Raises InputError."""
    if release is not None:
        release = release_of("migration", release, None).name.lstrip("vV")
        description.node_releases = {name: description.release_of(name) or release for name, _ in description.nodes}
        description.release = description.release or release


def numbers(partitions: int | None, topics: int | None) -> tuple[int, int]:
    """Return (partitions, topics), with defaults for those not given. Raises InputError."""
    count = partitions or (1_000 if topics is None else topics * _PARTITIONS_PER_TOPIC)
    if count > MOST_PARTITIONS:
        raise InputError(f"--partitions {count}: must be at most {MOST_PARTITIONS:,}")
    if topics is not None and topics > count:
        raise InputError(f"--topics {topics}: there are only {count} partitions; each topic has at least one")
    return count, topics or -(-count // _PARTITIONS_PER_TOPIC)  # rounded up


def readiness(
    asked: RunOptions,
    description: Description,
    options: ClusterOptions,
    vouched: Collection[FactName],
    rows: Collection[str],
) -> MigrationRehearsal:
    """Check the files, and run the steps. vouched, rows: the names of --assume and --must-stay-writable."""
    blocking, notes = _preconditions(asked, blocks=True), _preconditions(asked, blocks=False)
    checks = [
        migrating_releases(description),
        FileCheck(ClaimKind.FILES, asked.spec.shape.brokers, blocking, notes=notes),
    ]
    spec, typed = replace(asked.spec, draws_cluster=False), named("--broker-property", options.broker_property)
    return rehearse_migration(spec, description, checks, typed, FactName.ALL_READ in vouched, rows)


def advise_migration(
    asked: RunOptions,
    rehearsal: MigrationRehearsal,
    partitions: int,
    topics: int,
    jobs: int,
    form: str,
    dask: str | None,
    junit: Path | None,
    example: ExampleCluster | None,
) -> int:
    """Print the answer in the given format, and return the exit code of the rehearsal's verdict.

    asked: what was read from the options and files: the cluster to simulate (`spec`), its unmet `preconditions`, and
    the settings that are not simulated but could matter (`may_decide`, in words `warnings`).
    jobs, dask: where the simulations run: in so many processes, or on this Dask cluster.
    """
    spec = replace(asked.spec, draws_cluster=False)  # no random settings
    cluster = cluster_under_test(spec)  # its description for the output
    is_blocked = any(precondition.blocks for precondition in asked.preconditions)
    conclusion, headline = rehearsal.conclusion, _headline(rehearsal.conclusion)
    doubts = [gap.message for gap in conclusion.gaps]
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
        verdict = {
            "ready": conclusion.verdict == VALID,
            "verdict": conclusion.verdict,
            "obstacles": rehearsal.obstacles,
            "doubts": doubts,
            "notes": rehearsal.notes,
            "preconditions": [precondition._asdict() for precondition in asked.preconditions],
        }
        # "judged" is the configuration that was simulated.
        data = {"judged": cluster.to_data(), **migration_words.to_data(advice), "may_decide": asked.may_decide}
        output.print_json(data | verdict | conclusion.to_json() | {"example_cluster": example and asdict(example)})
    elif form == "markdown":
        # `surprises` are remarks on settings that may not do what the user expects.
        _print_markdown(advice, [*cluster.lines(), *cluster.surprises, *asked.warnings], rehearsal)
    else:
        _print_text(advice, rehearsal)
    details = (*rehearsal.obstacles, *doubts, f"replay: {typed_command()}")
    write_junit(junit, "advise", lambda: [JunitCase("migration", conclusion.verdict, headline, details)])
    return EXIT_CODES[conclusion.verdict]


def _headline(conclusion: Conclusion) -> str:
    """Return the line that precedes the estimates, or "" if the cluster is ready."""
    violated = {claim.kind for claim in conclusion.claims if claim.violations}
    if violated & {ClaimKind.FILES, ClaimKind.RELEASE}:
        return _NOT_READY
    if violated:
        return f"NOT READY: the simulated migration {'blocks writes' if violated == {ClaimKind.WRITABLE} else 'fails'}"
    return "" if conclusion.verdict == VALID else "UNKNOWN: the migration was not fully rehearsed"


def _preconditions(asked: RunOptions, blocks: bool) -> list[str]:
    return [
        f"{precondition.setting}: {precondition.problem}; {precondition.remedy}"
        for precondition in asked.preconditions
        if precondition.blocks == blocks
    ]


def _print_text(advice: migration.MigrationAdvice, rehearsal: MigrationRehearsal) -> None:
    page = Printer()
    page.line()
    blocking = rehearsal.obstacles
    if headline := _headline(rehearsal.conclusion):
        page.line((headline, "bold"))
        page.listed("change", blocking, indent=2)
        page.listed("unknown", [gap.message for gap in rehearsal.conclusion.gaps], indent=2)
        page.line()
    heading = "After these changes, with" if blocking else "From ZooKeeper to KRaft with"
    page.line(
        (f"{heading} {sizes(advice)}", "bold"), "  ", (f"ABOUT {measured_duration(advice.figures_us['total'])}", "bold")
    )
    page.listed("check", rehearsal.notes, indent=2)
    page.listed("downtime", [totals(advice)], indent=2)
    for number, (step, words) in enumerate(WORDS.items(), 1):
        page.line((f"  {number} {words.does}", "bold"), f"  {measured_duration(advice.figures_us[step])}")
        if downtime := rehearsal.downtime.get(number):
            page.listed("downtime", [downtime.words], indent=4)
        page.listed("worst   ", [worst(advice.crashes[step])], indent=4)
        page.listed("rollback", [words.back], indent=4)
    page.listed("flaws", migration_words.flaw_warnings(), indent=2)
    page.listed("checked", invariant_lines(rehearsal.conclusion.claims), indent=2)
    page.line(f"  Times are {basis(advice)}; your own pauses come on top.", hang=2, style="dim")


def _print_markdown(advice: migration.MigrationAdvice, cluster: list[str], rehearsal: MigrationRehearsal) -> None:
    blocking = [
        f"- {escaped(line)}" for line in (*rehearsal.obstacles, *(gap.message for gap in rehearsal.conclusion.gaps))
    ]
    notes = [f"- {escaped(line)}" for line in rehearsal.notes]
    lines = [
        *(f"> {escaped(line)}  " for line in cluster),
        "",
        *([f"**{_headline(rehearsal.conclusion)}**", "", *blocking, ""] if blocking else []),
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
    lines += ["", "Known flaws of Kafka:", "", *(f"- {escaped(line)}" for line in migration_words.flaw_warnings())]
    say(*lines, "", f"Times are {basis(advice)}; your own pauses come on top.")
