"""The user's own operations under generated faults: `--workload` with a JSON file, or with a plugin's generator."""

import os
from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.harness.spec.generators.framing import creation_us, framed_from, needed_topics
from fencepost.harness.spec.given_settings import following_settings, with_producer_fields
from fencepost.harness.spec.operations.reading import read_workload
from fencepost.harness.spec.plugins.faults import generate, python_name
from fencepost.harness.spec.plugins.plugin import functions_in
from fencepost.harness.spec.run_spec import WORKLOADS, RunSpec, names_own_workload, plugin_info
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories.errors import InputError
from fencepost.histories.store import read_json
from fencepost.histories.text.suggestions import nearest
from fencepost.histories.workload import Op


def with_own_operations(spec: RunSpec) -> RunSpec:
    """Return the spec with the operations of the file or the generator that it names, if any. Raises InputError."""
    name, spec = python_name(spec.workload_kind), with_workload_file(spec)
    if spec.workload is not None or not names_own_workload(spec):
        return spec
    written = generate(spec.plugins, "workload", name, lambda: plugin_info(spec, name))
    # A generator chooses its operations at random, so the cluster may refuse some.
    return _with_written(spec, written, f"the workload {name}", asks_each=False)


def with_workload_file(spec: RunSpec) -> RunSpec:
    """Read the file that the spec names as its workload, if any, so that workers do not need it. Raises InputError."""
    if spec.workload is not None or not names_own_workload(spec):
        return spec
    # A seed's own settings suit only Fencepost's workloads. With others, a correct cluster could fail.
    spec = replace(spec, draws_cluster=False)
    name, generators = spec.workload_kind, functions_in(spec.plugins, "workload")
    if python_name(name) in generators:
        return spec
    if not os.path.exists(name) or name.endswith(".py"):
        known = [*WORKLOADS, *generators]
        choices = f"it must be {' or '.join(known)}, a JSON file, or the name of a plugin's workload"
        similar = nearest(name, known)
        raise InputError(
            f"the workload {name!r:.60} is not known; {f'did you mean {similar[0]}?' if similar else choices}"
        )
    written = read_json(Path(name))
    if isinstance(written, dict) and "workload" in written:
        if others := [field for field in written if field not in ("workload", "comment", "description")]:
            raise InputError(f"{name}: a workload has only operations; take out {others[0]!r:.60}, or use --schedule")
        written = written["workload"]
    return _with_written(spec, written, name, asks_each=True)


def _with_written(spec: RunSpec, written: Any, where: str, asks_each: bool) -> RunSpec:
    read = read_workload(with_producer_fields(written, spec), where, spec.shape.clients, asks_each=asks_each)
    operations = following_settings(list(map(Op.from_data, read)), spec, where)
    if not operations:
        raise InputError(f"{where}: it has no operation; add one, such as a produce")
    created = {operation.key for operation in operations if operation.f == "create-topic"}
    needed = [topic for operation in operations for topic in needed_topics(operation)]
    topics = [topic for topic in dict.fromkeys(needed) if topic not in created]
    # The writes that show the recovery need a topic which the user's operations leave in place.
    topics = topics or [topic for topic in (*TOPICS, "recovery") if topic not in created][:1]
    created_us = creation_us(operations, spec)
    operations.sort(key=lambda operation: operation.at_us)
    operations = [operation | Op(at_us=max(operation.at_us, created_us + len(topics))) for operation in operations]
    if spec.procedure is not None:  # A stored run may have repeated its former workload.
        spec = replace(spec, procedure=replace(spec.procedure, load_period_us=0))
    return spec.with_operations(framed_from(created_us, operations, topics, spec.with_operations(operations)))
