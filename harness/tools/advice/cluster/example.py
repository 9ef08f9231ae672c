"""The example that `advise` assesses if neither files nor a running cluster describe the user's."""

from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from fencepost.harness.options.cluster_files.reading.folders import files_of_nodes
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.runtime.text.words import joined
from fencepost.model.configuration.cluster.precedence import MIN_ISR, REPLICATION


@dataclass(frozen=True, slots=True)
class ExampleCluster:
    """A cluster that only defaults and options describe."""

    #: What the options must also state before a gate can pass.
    unstated: tuple[str, ...]
    #: The files in the current folder that seem to describe a cluster.
    unread_files: tuple[str, ...]

    @property
    def sentence(self) -> str:
        """The first line of the answer."""
        unread = f" Not read: {some(self.unread_files)}." if self.unread_files else ""
        return f"This assesses an example cluster; give yours with --cluster-file.{unread}"

    @property
    def gap(self) -> str | None:
        """The reason why the example cluster cannot pass a CI gate, or None if the options state enough."""
        return f"an example passes no gate unless options state {joined(self.unstated)}" if self.unstated else None


def example_in(folder: Path, has_broker_count: bool, settings: Collection[str]) -> ExampleCluster:
    """Return the example cluster for a call in this folder. settings: the names of those that options give."""
    unstated = [name for name in (REPLICATION, MIN_ISR) if name not in settings]
    return ExampleCluster(
        (*([] if has_broker_count else ["--brokers"]), *unstated), tuple(map(str, files_of_nodes(folder)))
    )
