"""The debugger's views of a node's metadata: the commands `metadata` and `log`, and `compare` for two nodes."""

from collections.abc import Sequence

from fencepost.harness.results.analysis.sentences import without_topic_ids
from fencepost.harness.results.debugger.positions import has_words
from fencepost.harness.results.runs.node_metadata import (
    Entries,
    describe_entry,
    differing_entries,
    log_of,
    metadata_of,
    overlap,
)
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.runtime.text.words import NodeNames
from fencepost.harness.simulation.cluster_state import ClusterState
from fencepost.histories.errors import InputError
from fencepost.histories.text.plurals import count

#: Without words to search for, so many of a log's last records are printed.
_LAST_RECORDS = 12


class MetadataViews:
    """Prints the nodes' metadata at one moment. Each view has only the entries that contain all of the search terms."""

    def __init__(self, printer: Printer, state: ClusterState, names: NodeNames, terms: Sequence[str] = ()) -> None:
        self._printer, self._state, self._names, self._terms = printer, state, names, terms

    def print_metadata(self, node: int) -> None:
        """Print the brokers, topics, partitions and settings that a node knows. Raises InputError if it is down."""
        lines = self._matching(self._metadata(node, "controller"))
        self._print(f"metadata of {self._names(node)}{self._progress(node)}", lines)

    def print_log(self, node: int) -> None:
        """Print the end of a node's metadata log. For a broker in ZooKeeper mode, print that of the ensemble."""
        cluster = self._state.cluster
        if not log_of(cluster, node) and node in cluster.brokers and cluster.zookeepers:
            node = max(cluster.zookeepers, key=lambda server: cluster.servers[server].is_leading)
        records = log_of(cluster, node)
        lines = self._matching(records)
        shown = lines if self._terms else lines[-_LAST_RECORDS:]
        high_watermark = (self._state.nodes.get(node, {}).get("raft") or {}).get("high_watermark")
        committed = "" if high_watermark is None else f", committed below offset {high_watermark}"
        self._print(f"log of {self._names(node)}: {len(shown)} of {count(len(records), 'record')}{committed}", shown)

    def print_comparison(self, first: int, second: int) -> None:
        """Print the entries in which two nodes' metadata and logs differ. Raises InputError if a node is down."""
        cluster = self._state.cluster
        if (first in cluster.zookeepers) != (second in cluster.zookeepers):
            raise InputError("compare: a ZooKeeper server has znodes, so give two such servers, or two of Kafka")
        compared = {"metadata": (self._metadata(first), self._metadata(second))}
        if any(logs := overlap(log_of(cluster, first), log_of(cluster, second))):
            compared["logs, where they overlap"] = logs
        self._printer.line(" and ".join(self._names(node) + self._progress(node) for node in (first, second)), hang=2)
        for title, sides in compared.items():
            differences = [entry for entry in differing_entries(*sides) if has_words(" ".join(entry), self._terms)]
            self._printer.line((f"{title}: {count(len(differences), 'difference')}", "bold"))
            for name, *values in differences:
                self._printer.line(f"  {name}")
                for node, value in zip((first, second), values, strict=True):
                    self._printer.line(f"    {self._names(node)}: {value}", hang=6)

    def _metadata(self, node: int, role: str | None = None) -> Entries:
        entries = metadata_of(self._state.cluster, node, role)
        if entries is None:
            raise InputError(f"{self._names(node)} has no metadata in memory now; give a server that is running")
        return entries

    def _progress(self, node: int) -> str:
        """Say how far a KRaft node has applied the log. A node that only lags behind another is not wrong."""
        described = self._state.nodes.get(node, {})
        applied = (described.get("controller") or described.get("broker") or {}).get("metadata")
        return f" (up to offset {applied['offset']})" if applied else ""

    def _matching(self, entries: Entries) -> list[str]:
        lines = (without_topic_ids(f"{name}: {describe_entry(fields)}") for name, fields in entries.items())
        return [line for line in lines if has_words(line, self._terms)]

    def _print(self, title: str, lines: Sequence[str]) -> None:
        self._printer.line((title, "bold"), hang=2)
        for line in lines or ["no entry"]:
            self._printer.line(f"  {line}", hang=6)
