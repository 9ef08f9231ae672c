"""What `fencepost advise` was given: the output of --show-input, and the example that stands in for no cluster."""

from dataclasses import asdict, replace
from pathlib import Path

from fencepost.harness.cli.commands.advise.output import markdown_lines, print_sections
from fencepost.harness.options.cluster_files.described.description import node_id_of, roles_of
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.given import ClusterOptions
from fencepost.harness.options.planning import RunOptions
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest
from fencepost.harness.results.terminal import output
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.tools.advice.answer.data import fact_data
from fencepost.harness.tools.advice.assessing.problems import Circumstances
from fencepost.harness.tools.advice.cluster.example import ExampleCluster, example_in
from fencepost.harness.tools.advice.wording.fact_words import fact_lines
from fencepost.harness.tools.advice.wording.words import Section
from fencepost.histories.text.plurals import count


def example_of(options: ClusterOptions, run_options: RunOptions) -> ExampleCluster | None:
    """Return the example cluster, unless the options name files or a running cluster."""
    if options.files or options.bootstrap_server:
        return None
    return example_in(
        Path(), options.brokers is not None, {*run_options.spec.properties, *run_options.spec.topic_config}
    )


def print_input(run_options: RunOptions, cluster: ClusterUnderTest, known: Circumstances, form: str) -> None:
    """Print what was read as text, Markdown or JSON. Only simulated settings have their values, so no secret does."""
    assert run_options.configuration is not None
    description, notes = run_options.configuration.description, run_options.all_notes(cluster)
    nodes = [(source, node_id_of(properties), sorted(roles_of(properties))) for source, properties in description.nodes]
    if form == "json":
        output.print_json(
            {
                "example_cluster": known.example and asdict(known.example),
                "judged": cluster.to_data(),
                "nodes": [{"source": source, "id": node_id, "roles": roles} for source, node_id, roles in nodes],
                "topics": [
                    {"name": topic.name, "replicas": topic.replicas, "settings": dict(topic.settings)}
                    for topic in description.topics
                ],
                "facts": list(map(fact_data, known.deployment.facts)),
                "notes": notes,
            }
        )
        return
    parts = {
        "What was read; nothing was assessed": [("", line) for line in replace(cluster, times_divided_by=1).lines()],
        "Nodes": [
            ("no id" if node_id is None else f"id {node_id}", f"{' and '.join(roles)} ({source})")
            for source, node_id, roles in nodes
        ],
        "Topics": [("", _topic_line(topic)) for topic in description.topics],
        "Facts": fact_lines(known.deployment),
        "Notes": [("", note) for note in notes],
    }
    sections = [Section(known.example.sentence)] if known.example else []
    sections += [Section(heading, lines=lines) for heading, lines in parts.items() if lines]
    if form == "markdown":
        say(*markdown_lines(sections)[1:])
    else:
        print_sections(Printer(), sections, is_first=True)


def _topic_line(topic: DescribedTopic) -> str:
    replicas = count(topic.replicas, "replica") if topic.replicas else "the default replicas"
    return f"{topic.name}: {', '.join((replicas, *map('='.join, topic.settings)))} ({topic.origin})"
