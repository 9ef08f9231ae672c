"""Prints the result of `exec --init`, as text or as JSON."""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import chain
from pathlib import Path

from fencepost.harness.cli.commands.application.options import ExecOptions
from fencepost.harness.options.configuration_files import (
    describe_cluster,
    mode_of,
    read_configuration,
    simulated_release,
)
from fencepost.harness.results.terminal import output
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.tools.applications.deployment.config_file import DEFAULT_FILE
from fencepost.harness.tools.applications.deployment.file_values import read_text
from fencepost.harness.tools.applications.deployment.questions import MARK
from fencepost.harness.tools.applications.discovery.findings import Discovery
from fencepost.harness.tools.applications.discovery.project import Project
from fencepost.harness.tools.applications.discovery.project_file import Draft
from fencepost.harness.tools.applications.discovery.toml_lines import setting
from fencepost.histories.errors import EXIT_UNKNOWN, EXIT_VALID
from fencepost.histories.text.plurals import count
from fencepost.model.configuration.releases import FOR_REAL_CLIENTS

_STARS = "***"


def show_draft(path: Path, project: Project, draft: Draft, options: ExecOptions, failures: Sequence[str]) -> int:
    """Print what was read from a project, and return the exit code."""
    code = EXIT_UNKNOWN if failures else EXIT_VALID
    summary = {
        "services": list(draft.services),
        "dependencies": [container.name for container in draft.dependencies],
        "setup": [job.container.name for job in draft.jobs],
        "topics": list(draft.topics),
        "pipelines": list(map(str, draft.pipelines.values())),
    }
    if options.as_json:
        rest = {"groups": [], "failures": failures, "questions": _questions_in(path), "left_out": draft.omissions}
        output.print_json({"file": str(path), **summary, **rest})
        return code
    screen = Screen(verbose=True)
    screen.heading((f"Wrote {path}", "bold"), f" from {project.file}. Nothing was started.")
    for label, names in summary.items():
        if names:
            screen.listed(label, [", ".join(names)])
    screen.listed("failed", failures)
    screen.listed("left out", draft.omissions)
    screen.listed("answer", _questions_in(path))
    again = ""
    if options.producer or (options.sample and "\n[feed." not in read_text(path)):
        again = f" with your --{'producer' if options.producer else 'sample'}"
    screen.listed("then", [f"run --init --update{again}, which watches the services and adds what the file lacks"])
    _add_next_steps(screen, path, options)
    screen.show()
    return code


def show_discovery(
    path: Path | None,
    discovery: Discovery,
    options: ExecOptions,
    recorded_files: Mapping[str, str] | None = None,
    additions: Sequence[str] | None = None,
) -> int:
    """Print what watching has found, and return the exit code. Raises KeyboardInterrupt if it was interrupted.

    path: None if there is no file.
    additions: the lines that an existing file lacked; None for a new file.
    """
    summary = {
        "topics": sorted(discovery.read | discovery.written | {topic.name for topic in discovery.topics}),
        "groups": list(discovery.groups),
        "pipelines": list(map(str, discovery.pipelines)),
        "effects": list(dict.fromkeys(place for _, place in discovery.work)),
    }
    recorded_files = recorded_files or {}
    if options.as_json:
        output.print_json(
            {
                "file": path and str(path),
                **summary,
                "failures": discovery.failures,
                "output": discovery.output,
                "questions": [*(_questions_in(path) if path else ()), *discovery.questions],
                "refused": _refused(discovery),
                "ports": sorted(port for ports in discovery.listening.values() for port in ports),
                "recorded": list(recorded_files.values()),
                "add": additions or [],
                "remove": discovery.producers,
            }
        )
    else:
        screen = Screen(verbose=True)
        verb = "Wrote" if additions is None else "Watched the services of"
        screen.heading((f"{verb} {path}" if path else "No file was written", "bold"))
        _add_observations(screen, discovery, recorded_files)
        if path is not None:
            for label, names in summary.items():
                screen.listed(label, [", ".join(names) or "none"])
            screen.listed("question", discovery.questions)
            if options.update or not additions:
                _add_remaining_work(screen, path, discovery, options)
        screen.show()
        if additions:
            advice = "Add these lines, or replace those with the same key; --update does that:"
            say("These settings were added:" if options.update else advice, "", *additions)
    if discovery.is_interrupted:
        raise KeyboardInterrupt
    return EXIT_VALID if discovery.is_ready else EXIT_UNKNOWN


def _questions_in(path: Path) -> list[str]:
    lines = enumerate(read_text(path).split("\n"), 1)
    return [f"line {number}: {line}" for number, line in lines if MARK in line and not line.startswith("#")]


def _refused(discovery: Discovery) -> list[str]:
    return list(dict.fromkeys(chain(discovery.refused_earlier, *discovery.refused.values())))


def _add_addresses(screen: Screen, discovery: Discovery) -> None:
    redirected = {address: target for hosts in discovery.hosts.values() for address, target in hosts.items()}
    screen.listed("redirected", [f"{address} to {target} of the run" for address, target in redirected.items()])
    refused = _refused(discovery)
    if unknown := [address for address in refused if address not in redirected]:
        warning = f"{', '.join(unknown)} is outside the run. A test would reach it, so first make it a dependency"
        screen.listed(
            "refused", [warning, "to allow it, give --allow-address, or add", setting("allow-address", unknown)]
        )
    elif refused:
        advice = "to reach your own server at such an address, take it out of hosts, and add"
        screen.listed("note", [advice, setting("allow-address", refused[-1:])])


def _add_observations(screen: Screen, discovery: Discovery, recorded_files: Mapping[str, str]) -> None:
    screen.listed("failed", discovery.failures)
    screen.quote("output", discovery.output)
    _add_addresses(screen, discovery)
    screen.listed("no input", [f"{topic} is read, but untested; give it a feed" for topic in discovery.without_input])
    screen.listed(
        "listens",
        [
            f"{service or 'the command'} on port {', '.join(map(str, ports))}"
            for service, ports in discovery.listening.items()
            if ports
        ],
    )
    screen.listed(
        "recorded",
        [
            f"{count(len(discovery.recordings[topic].lines), 'record')} of {topic} in {name}"
            for topic, name in recorded_files.items()
        ],
    )


def _add_remaining_work(screen: Screen, path: Path, discovery: Discovery, options: ExecOptions) -> None:
    screen.listed("answer", _questions_in(path))
    if _STARS in read_text(path):
        screen.listed("note", [f"{_STARS} stands for a secret; pass that in a variable"])
    if discovery.is_ready:
        _add_next_steps(screen, path, options)


def _add_next_steps(screen: Screen, path: Path, options: ExecOptions) -> None:
    config = "" if path == DEFAULT_FILE else f" --config {shlex.quote(str(path))}"
    screen.listed("each push", [f"fencepost exec{config} --quick"])
    screen.listed("at night", [f"fencepost exec{config} --sweep --skip-waits"])
    screen.listed("to release", [f"fencepost exec{config} --real-kafka{_same_release(options)} --schedule all"])


def _same_release(options: ExecOptions) -> str:
    """Return the option that gives real brokers the simulated release. It is empty if the file chooses theirs."""
    if options.kafka_version or options.kafka_home:
        return ""
    mode = mode_of(options, description := describe_cluster(options), None)
    configuration = read_configuration(replace(options, broker_property=()), description, mode)
    return f" --kafka-version {simulated_release(None, configuration, mode)[0] or FOR_REAL_CLIENTS[mode].name}"
