"""Run one spec and print its result, for `run` and `bugs replay`."""

import time
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from fencepost.harness.cli.typed import typed_command
from fencepost.histories.errors import EXIT_CODES, EXIT_CRASH, StoreError

if TYPE_CHECKING:
    from fencepost.harness.cli.options import RunOptions


def run_and_print(asked: "RunOptions", store: Path, as_json: bool, verbose: bool, junit: Path | None = None) -> int:
    """Run and store the spec, print the verdict, and return the exit code. Raises InputError if it cannot be run."""
    from fencepost.harness.cli import config_output
    from fencepost.harness.report.writing import report_failure
    from fencepost.harness.runs import run as runs
    from fencepost.harness.runs.cluster_under_test import cluster_under_test
    from fencepost.harness.runs.explanation import explain
    from fencepost.harness.search.campaign import check_store
    from fencepost.harness.simulation.generated_cluster import with_generated_cluster
    from fencepost.harness.terminal import output
    from fencepost.harness.terminal.junit import case_of, remove_junit, write_junit
    from fencepost.harness.terminal.progress import Progress

    spec, not_modelled = asked.spec, asked.not_modelled
    check_store(store)
    remove_junit(junit)
    started = time.monotonic()
    with Progress() as watch:
        result = runs.run(spec, watch=watch)
        explain(result, watch=watch)
    data = {
        **runs.report(result, not_modelled),
        "may_decide": asked.may_decide,
        "run_directory": None,
        "unstored": None,
    }
    try:
        data["run_directory"] = str(runs.store_run(result, store, not_modelled))
        data["replay"] = output.replay_line(data["run_directory"])
        data["unstored"] = report_failure(result, data)
    except StoreError as error:
        data["unstored"], data["replay"] = str(error), typed_command()
    cluster = cluster_under_test(replace(with_generated_cluster(spec), draws_cluster=False))
    if as_json:
        output.print_json(data)
    else:
        output.print_run_verdict(data, verbose, config_output.caveats(asked))
        config_output.print_cluster(cluster)
        output.print_run_details(result, data, verbose)
    output.warn_unstored([data["unstored"]] if data["unstored"] else [])
    notes = config_output.all_notes(cluster, asked)
    write_junit(
        junit, "run", lambda: [case_of(spec.name, {**data, "notes": notes}, data["replay"], time.monotonic() - started)]
    )
    return EXIT_CRASH if result.crash is not None and data["verdict"] != "invalid" else EXIT_CODES[data["verdict"]]
