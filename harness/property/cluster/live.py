"""`LiveCluster` for tests. The commands use its base class, because they always report the verdict."""

from typing import Self

from fencepost.harness.application.cluster import live_cluster
from fencepost.harness.application.results.python_terms import in_python_terms
from fencepost.harness.property.context import OpenedCluster, context
from fencepost.harness.property.examples import note_run, warn_of


class LiveCluster(live_cluster.LiveCluster):
    __doc__ = live_cluster.LiveCluster.__doc__

    def __enter__(self) -> Self:
        super().__enter__()
        context.watch(OpenedCluster(self._check_at_teardown, is_running=lambda: not self._has_ended))
        return self

    def _check_at_teardown(self) -> str | None:
        why = self._why_failed()
        if self.last_result is not None:
            note_run(self.last_result.verdict, self.last_result.run.claims)
        return why

    def _why_failed(self) -> str | None:
        if not self.has_unchecked_faults:
            return next(iter(self.unknown_topics), None) if self.last_result is None else None
        try:
            self.assert_valid()
        except AssertionError as error:
            return f"{error}It had faults, commands or pipelines. To accept any verdict, call its result()."
        warn_of(in_python_terms(self.result().data["application"]["notes"]))
        return None
