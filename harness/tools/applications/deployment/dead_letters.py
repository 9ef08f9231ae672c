"""Decides which topics hold the dead letters of each pipeline."""

import re
from collections.abc import Iterable, Sequence

from fencepost.harness.tools.applications.deployment.arguments import several
from fencepost.harness.tools.applications.deployment.description import Pipeline
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.targets import is_topic

#: The usual names, such as orders.dlq and Spring's orders-dlt.
USUAL_NAME = re.compile(r"(?:^|[._-])(?:dlq|dlt|dead[._-]?letters?)(?:$|[._-])", re.IGNORECASE)


def read_dead_letters(texts: Iterable[str]) -> list[str]:
    """Read the topics of `--dead-letters`. Raises InputError."""
    topics = [topic.strip() for text in several(texts) for topic in text.split(",")]
    for topic in topics:
        if not is_topic(topic):
            raise InputError(f"dead-letters {topic!r:.60}: write the name of a topic, such as orders.dlq")
    return topics


def by_pipeline(declared: Sequence[tuple[Sequence[Pipeline], Iterable[str]]]) -> dict[str, tuple[str, ...]]:
    """Return the topics of dead letters by the name of their pipeline. Raises InputError.

    declared: pairs of some pipelines and the dead-letter topics that the user has named for them.
    Each named topic is assigned to the pipelines that list it as an output. If none does, it is assigned to all that do
    not read it. An output other than a pipeline's first also counts if it is named like a dead-letter topic.
    """
    topics_by_pipeline: dict[str, list[str]] = {}
    for pipelines, texts in declared:
        for pipeline in pipelines:
            topics_by_pipeline.setdefault(str(pipeline), []).extend(filter(USUAL_NAME.search, pipeline.outputs[1:]))
        for topic in read_dead_letters(texts):
            named = [pipeline for pipeline in pipelines if topic in pipeline.outputs]
            if not (writers := named or [pipeline for pipeline in pipelines if topic not in pipeline.inputs]):
                raise InputError(f"dead-letters {topic}: no pipeline can write to it; add one, such as orders:invoices")
            for pipeline in writers:
                topics_by_pipeline[str(pipeline)].append(topic)
    return {name: tuple(dict.fromkeys(topics)) for name, topics in topics_by_pipeline.items() if topics}
