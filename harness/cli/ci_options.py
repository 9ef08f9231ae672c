"""The options for CI and for clusters: `--junit` and `--dask`."""

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import click

from fencepost.harness.cli.options import path_type
from fencepost.harness.text.plain import say

if TYPE_CHECKING:
    from fencepost.harness.runtime.pool import MakePool


def _checked(context: click.Context, _: click.Parameter, path: Path | None) -> Path | None:
    if path is not None and not context.resilient_parsing:
        from fencepost.harness.terminal.junit import check_junit

        check_junit(path)
    return path


#: The command must call `remove_junit` once it has accepted all arguments.
junit_option = click.option(
    "--junit", type=path_type(), metavar="FILE", callback=_checked, help="Also write the verdicts as JUnit XML."
)
dask_option = click.option(
    "--dask",
    metavar="ADDRESS|local",
    help="Run on the Dask cluster with this scheduler. `local` starts --jobs workers on loopback.",
)


@contextlib.contextmanager
def pools(dask: str | None, jobs: int) -> Iterator["MakePool"]:
    """Yield the maker of pools for the value of `--dask`. Raises InputError if the cluster cannot be used.

    In the block, SIGTERM and SIGHUP act as Ctrl-C, so a CI job that is cancelled still gets its results.
    """
    from fencepost.harness.real.system.signals import interruptible

    if dask is None:
        from fencepost.harness.runtime.pool import Pool

        with interruptible():
            yield Pool
        return
    from fencepost.harness.runs.fingerprint import code_version
    from fencepost.harness.runtime.dask_cluster import DaskCluster

    with interruptible(), DaskCluster.connect(dask, jobs, code_version, _note) as cluster:
        yield cluster.pool


def _note(line: str) -> None:
    say(f"fencepost: {line}", err=True)
