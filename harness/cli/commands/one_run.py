"""One run from its spec to its exit code, for the commands that end in one."""

import shlex
import sys
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from fencepost.histories.errors import EXIT_CODES, EXIT_CRASH, StoreError

if TYPE_CHECKING:
    from fencepost.harness.cli.options import RunOptions


def run_and_print(asked: "RunOptions", store: Path, as_json: bool, verbose: bool) -> int:
    """Run it, store it and print the verdict; gives the exit code. Raises InputError when it cannot be run."""
    from fencepost.harness.report.writing import report_failure
    from fencepost.harness.runs import run as runs
    from fencepost.harness.runs.cluster_under_test import cluster_under_test
    from fencepost.harness.search.campaign import check_store
    from fencepost.harness.simulation.generated_cluster import with_generated_cluster
    from fencepost.harness.terminal import output
    from fencepost.harness.terminal.progress import Progress

    spec, not_modelled = asked.spec, asked.not_modelled
    check_store(store)
    if not as_json:
        output.print_config(cluster_under_test(replace(with_generated_cluster(spec), draws_cluster=False)), asked)
    with Progress() as watch:
        result = runs.run(spec, watch=watch)
    data = {
        **runs.report(result, not_modelled), "may_decide": asked.may_decide, "run_directory": None, "unstored": None}
    try:
        data["run_directory"] = str(runs.store_run(result, store, not_modelled))
        data["replay"] = output.replay_line(data["run_directory"])
        data["unstored"] = report_failure(result, data)
    except StoreError as error:
        data["unstored"], data["replay"] = str(error), shlex.join(["fencepost", *sys.argv[1:]])
    output.print_json(data) if as_json else output.print_run(result, data, verbose)
    output.warn_unstored([data["unstored"]] if data["unstored"] else [])
    return EXIT_CRASH if result.crash is not None and data["verdict"] != "invalid" else EXIT_CODES[data["verdict"]]
