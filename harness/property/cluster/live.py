"""`LiveCluster` for tests: a cluster for real clients that fails the test if nobody has looked at its verdict.

A test may inject faults and forget to call `assert_valid`. So this class registers itself with the running test, which
checks it at its teardown. The commands use the base class, because they always report the verdict.
"""

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Any, Self

from fencepost.harness.property.cluster.deployments import deployment_of
from fencepost.harness.property.context import OpenedCluster, context
from fencepost.harness.property.examples import note_run, warn_of
from fencepost.harness.results.runs.header_rows import header_rows
from fencepost.harness.results.runs.result import cluster_of
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.tools.applications.cluster import live_cluster
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.processes.output_tail import STDOUT
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import run_directory
from fencepost.harness.tools.applications.running.real_time import set_up
from fencepost.histories.errors import InputError
from fencepost.histories.text.flags import Interface, spelled_for


class LiveCluster(live_cluster.LiveCluster):
    __doc__ = live_cluster.LiveCluster.__doc__

    def __enter__(self) -> Self:
        super().__enter__()
        context.watch(OpenedCluster(self._check_at_teardown, is_running=lambda: not self._has_ended))
        return self

    def result(self, watch: ProgressListener = NO_PROGRESS) -> ApplicationResult:
        """Stop the cluster, let it recover in virtual time, and check what the clients did. Close your own first."""
        with spelled_for(Interface.TEST):
            return super().result(watch)

    def assert_valid(self) -> None:
        """Raise AssertionError unless `result` is valid. The message has the violations and the stored run."""
        __tracebackhide__ = True
        with spelled_for(Interface.TEST):
            super().assert_valid()

    def _check_at_teardown(self) -> str | None:
        why = self._why_failed()
        if self.last_result is not None:
            # Count it for the summary that pytest prints at the end of the session.
            note_run(
                self.last_result.verdict, self.last_result.run.claims, header_rows(cluster_of(self.last_result.run))
            )
        return why

    def _why_failed(self) -> str | None:
        """Return the message with which the test must fail, or None."""
        if not self.has_unchecked_faults:
            # Either the test has read the verdict (`last_result`), or there was nothing to check. In the second case it
            # still fails if it asked for the records of a topic that never existed.
            return next(iter(self.unknown_topics), None) if self.last_result is None else None
        try:
            self.assert_valid()
        except AssertionError as error:
            return f"{error}It had faults, commands or pipelines. To accept any verdict, call its result()."
        warn_of(self.result().report.application_facts.notes)
        return None


class MarkedCluster(LiveCluster, live_cluster.DeployedCluster):
    """The cluster of the fixture `live_cluster`. It is built from a ready `Deployment` instead of from arguments."""


@contextmanager
def marked_cluster(options: Mapping[str, Any]) -> Iterator[LiveCluster]:
    """Yield the running cluster of a marker, after the setup of its file. Raises InputError."""
    deployment, own = deployment_of(options)  # the cluster, its topics, and the settings of fencepost.toml, if any
    directory = own.directory
    with ExitStack() as stack:
        if deployment.file is not None and directory is None:
            # The commands of that file need a directory for their own files.
            directory = stack.enter_context(run_directory())
        seed = own.seed if context.seed is None else context.seed  # --fencepost-seed
        cluster = stack.enter_context(MarkedCluster(LiveClusterPlan(deployment, seed, own.baseline, directory)))
        # The file may have a setup command, and feeds, which write input to topics.
        if (deployment.setup or deployment.feeds) and not set_up(cluster, STDOUT, NO_PROGRESS):
            raise InputError(cluster.diagnostics.failures[0])
        yield cluster
