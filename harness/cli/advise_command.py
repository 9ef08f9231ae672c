"""`fencepost advise`: can this cluster lose data, how long is it away, and what would change that?"""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from fencepost.harness.cli.options import build_spec, spec_options
from fencepost.harness.cli.values import TIME, Choice, Whole
from fencepost.histories.errors import EXIT_CODES

#: Shared options that would change the question, with what they are here.
_FIXED: dict[str, Any] = {"schedule": None, "bugs": (), "no_excuses": True}
#: Those that have another default here, or none.
_OWN = ("duration", "faults", "verbose", "as_json")


def _without(*names: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Take some of the shared options away again."""
    def take(command: Callable[..., Any]) -> Callable[..., Any]:
        options = command.__click_params__  # type: ignore[attr-defined]
        options[:] = [option for option in options if option.name not in names]
        return command
    return take


@click.command(short_help="Answer whether your cluster can lose data, and what to change.")
@click.option("--migration", is_flag=True,
              help="Answer for the way from ZooKeeper to KRaft instead: what each step takes, what strikes worst, and "
              "the way back.")
@click.option("--partitions", type=Whole(1, 1000), help="With --migration: how many there are.  [default: 1000]")
@click.option("--topics", type=Whole(1, 100), help="With --migration: how many there are.  [default: a tenth of that]")
@click.option("--seeds", type=Whole(1, 30), default=12, show_default=True,
              help="How many runs with drawn faults, beside those with the faults that everybody fears.")
@click.option("--first", type=Whole(0, 100), default=0, show_default=True, help="The first seed.")
@click.option("--duration", type=TIME, default="15s", show_default=True,
              help="Virtual time in which drawn faults strike.")
@click.option("--faults", default="core", show_default=True, metavar="all|core|KIND,...",
              help="The kinds of fault that are drawn (see `fencepost faults`).")
@click.option("--budget", type=TIME, default="20s", show_default=True,
              help="Wall-clock time to shrink the first loss; 0 to leave that out.")
@click.option("--jobs", type=Whole(1, 4), help="How many processes.  [default: one a processor]")
@click.option("--format", "form", type=Choice(["text", "markdown", "json"]), default="text", show_default=True,
              help="Text, Markdown for a ticket, or one JSON object.")
@click.option("--json", "as_json", is_flag=True, help="As --format json.")
@_without(*_FIXED, *_OWN)
@spec_options
def advise(
    migration: bool, partitions: int | None, topics: int | None, seeds: int, first: int, budget: int, jobs: int | None,
    form: str, as_json: bool, store: Path, **options: Any,
) -> int:
    """Answer two questions about your cluster: can it lose data, and how long is it away when a node fails?

    \b
    fencepost advise --server-properties server.properties
    fencepost advise --server-properties server.properties --format markdown
    fencepost advise --server-properties server.properties --migration --partitions 4000

    The cluster is simulated with your settings, and struck by faults. Where something is lost, other settings are
    tried with the same faults. The exit code is 1 if something can be lost.
    """
    from fencepost.harness.campaign import available_cpus, check_store
    from fencepost.harness.cli import migration_advice

    form = "json" if as_json else form
    if migration:
        counts = migration_advice.numbers(partitions, topics)
        migration_advice.check_files(options)
        own = {"mode": "migration", "profile": options["profile"] or "kafka-defaults"}
        asked = build_spec(first, {**options, **_FIXED, **own, "store": store}, lists_preconditions=True)
        return migration_advice.advise_migration(asked, *counts, jobs or available_cpus(), form)
    migration_advice.refuse_without_migration(partitions, topics)
    asked = build_spec(first, {**options, **_FIXED, "store": store})
    asked = asked._replace(spec=replace(asked.spec, draws_cluster=False))
    from fencepost.harness.advice.asking import Plan
    from fencepost.harness.advice.asking import advise as ask
    from fencepost.harness.advice.words import sections
    from fencepost.harness.cli import advise_output, output, shrink_output
    from fencepost.harness.cli.progress import Progress
    from fencepost.harness.cluster_under_test import cluster_under_test

    check_store(store)
    cluster = cluster_under_test(asked.spec)
    if form == "text":
        output.print_judged(cluster, asked, names=False)
    plan = Plan(seeds, first, jobs or available_cpus(), store, shrink_seconds=budget / 1_000_000)
    with Progress() as watch:
        advice = ask(asked.spec, plan, watch, shrink_output.telling(watch))
    if form == "json":
        output.print_json({**advise_output.to_data(advice, cluster), "may_decide": asked.may_decide})
    elif form == "markdown":
        lines = [*cluster.lines(), *cluster.surprises, *output.may_matter(asked)]
        advise_output.print_markdown(lines, sections(advice, cluster.times_divided_by), advice)
    else:
        advise_output.print_text(sections(advice, cluster.times_divided_by), advice)
    output.tell_unstored([advice.shrunk.unstored] if advice.shrunk is not None and advice.shrunk.unstored else [])
    return EXIT_CODES[advice.verdict]
