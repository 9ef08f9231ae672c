"""`fencepost exec --init`: writes `fencepost.toml`, or completes it. The work is in `application.discovery`.

There are three starting points:

- No file and no command: draft the file from the Compose project, and start nothing.
- No file, but a command: watch the command, and write the file.
- A file: watch its services, and print the lines that it lacks. `--update` adds them.
"""

import os
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.harness.cli.commands.application.clock import on_its_clock
from fencepost.harness.cli.commands.application.config_file import file_of, options_in
from fencepost.harness.cli.commands.application.init_output import show_discovery, show_draft
from fencepost.harness.cli.commands.application.init_settings import command_line, masked, typed_settings
from fencepost.harness.cli.commands.application.options import ExecOptions
from fencepost.harness.cli.options import refuse
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.runtime.signals import interruptible
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.tools.applications.dependencies.prepared import preparing_once
from fencepost.harness.tools.applications.deployment.config_file import DEFAULT_FILE, ConfigFile, why_unloadable
from fencepost.harness.tools.applications.deployment.description import Deployment, Service
from fencepost.harness.tools.applications.deployment.file_values import read_keys
from fencepost.harness.tools.applications.deployment.variables import VARIABLE_KEYS, environment_of
from fencepost.harness.tools.applications.discovery import isolation
from fencepost.harness.tools.applications.discovery.attempts import discover
from fencepost.harness.tools.applications.discovery.beside_command import ComposeSettings, project_here, settings_for
from fencepost.harness.tools.applications.discovery.candidates import candidates_in
from fencepost.harness.tools.applications.discovery.findings import Discovery
from fencepost.harness.tools.applications.discovery.hints import Hints
from fencepost.harness.tools.applications.discovery.project import Project, read_project
from fencepost.harness.tools.applications.discovery.project_file import Draft
from fencepost.harness.tools.applications.discovery.sample import OWN_PORT, read_input
from fencepost.harness.tools.applications.discovery.toml_lines import comment
from fencepost.harness.tools.applications.discovery.updating import own_text, update
from fencepost.harness.tools.applications.discovery.watched_file import WatchedFile
from fencepost.harness.tools.applications.processes import output_tail
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.processes.connection_guard import ConnectionGuard
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.histories.errors import InputError

type PlanOf = Callable[[ExecOptions, ConfigFile | None], ApplicationPlan]
#: Many programs take only one broker.
_ONE_BROKER = {"KAFKA_BOOTSTRAP_SERVERS": "{kafka}"}


def initialise(options: ExecOptions, plan_of: PlanOf) -> int:
    """Write the file or print what it lacks, and return the exit code. Raises InputError."""
    path = options.config or DEFAULT_FILE
    if options.producer is not None:
        refuse(["sample", "url"], "the input comes from --producer; give one of them")
        if not options.producer.strip():
            raise InputError("--producer: give the command that writes your records, such as 'python producer.py'")
    if os.path.lexists(path):
        refuse(["compose_file", "service"], f"{path} exists, and --init replaces no file; give --config NAME")
        if options.words:
            raise InputError(
                f"{path} exists, and --init replaces no file; leave out the command, or give --config NAME"
            )
        return _complete_file(path, options, plan_of)
    refuse(["update"], f"there is no {path} yet; leave it out")
    if path.absolute().parent.resolve() != Path.cwd():
        raise InputError(f"--config {path}: the commands of a file run in its folder, so run --init there")
    if options.words:
        refuse(["service"], "--init tests either services of Compose or a command; give one of them")
        return _describe_command(path, options, plan_of)
    return _draft_from_project(path, options)


def _draft_from_project(path: Path, options: ExecOptions) -> int:
    given_input = read_input(options.sample, options.url and masked(options.url))
    project = read_project(options.compose_file, options.service)
    draft = Draft(project, given_input, has_candidates=bool(candidates_in(Path())))
    failures = _create_config(path, list(draft.lines(typed_settings(options))))
    return show_draft(path, project, draft, options, failures)


def _describe_command(path: Path, options: ExecOptions, plan_of: PlanOf) -> int:
    project = _project_beside(path, options)
    compose = ComposeSettings() if project is None else settings_for(options.words, project)
    named_topics = {topic.partition(":")[0] for listed in options.topics for topic in listed.split(",")}
    compose_topics = tuple(name for name in compose.topics if name not in named_topics)
    topics = [*options.topics, *(f"{name}:{compose.topics[name]}" for name in compose_topics)]
    plan = replace(plan_of(replace(options, topics=topics), None), compose_topics=compose_topics)
    variable_keys = compose.variable_keys or {"environment": _ONE_BROKER}
    environment = environment_of(read_keys(variable_keys, VARIABLE_KEYS), Path())
    [service] = plan.deployment.services
    service = replace(
        service, command=service.command._replace(environment=environment, hosts=tuple(compose.hosts.items()))
    )

    hints = Hints(Path(), read_input(options.sample, options.url), project=project, databases=compose.databases)
    described = _with_services(plan, [service])
    discovery = _watch(described, hints, options)
    has_begun = discovery.is_interrupted and (discovery.recordings or any(discovery.hosts.values()))
    if not (discovery.read or discovery.written or discovery.dependencies or has_begun):
        return show_discovery(None, discovery, options)

    secrets = [
        *plan.deployment.cluster.users.passwords.values(),
        *plan.deployment.secrets,
        *output_tail.inherited_secrets(),
    ]
    with output_tail.hiding(secrets):
        file = _store_recordings(described.deployment, discovery, hints, options)
        service_keys = {"command": command_line(options.words), **variable_keys}
        lines = file.whole(typed_settings(options) | {"topic": topics}, service_keys, compose_topics)
        discovery.failures += _create_config(path, list(lines))
    return show_discovery(path, discovery, options, file.recorded_files)


def _complete_file(path: Path, options: ExecOptions, plan_of: PlanOf) -> int:
    config = file_of(path, has_command=False, is_watched=True)
    assert config is not None
    if options.update:
        own_text(config.path)  # refuse the user's own file before the long part
    options = replace(options, **options_in(config))
    plan = plan_of(options, config)
    options = replace(options, mode=plan.deployment.cluster.mode)

    hints = Hints(
        config.path.parent, read_input(options.sample, options.url), project=_project_beside(config.path, options)
    )
    discovery = _watch(plan, hints, options)
    if not (discovery.tried or discovery.dependencies):  # no service was started, so nothing was learnt
        return show_discovery(config.path, discovery, options, additions=[])

    file = _store_recordings(plan.deployment, discovery, hints, options)
    additions = list(file.additions())
    if options.update:
        update(config.path, additions, discovery.producers, discovery.effects is not None, discovery.has_tables)
    return show_discovery(config.path, discovery, options, file.recorded_files, additions)


def _project_beside(path: Path, options: ExecOptions) -> Project | None:
    """Read the Compose file in the current folder, if the file is there too. Watching can do without it."""
    try:
        return project_here(options.compose_file) if path.absolute().parent.resolve() == Path.cwd() else None
    except InputError as error:
        if options.compose_file:
            raise
        remark(f"the Compose file is left out: {error}")
        return None


def _watch(plan: ApplicationPlan, hints: Hints, options: ExecOptions) -> Discovery:
    """Run the services and the producer, so that they reach only the run's servers and those that the user names."""
    plan = on_its_clock(plan, options)
    services = plan.deployment.services
    producer = None if options.producer is None else _producer(options.producer, services[0])
    named = isolation.named_addresses(options.allow_address, plan.deployment)
    if isolation.ALL not in named:
        # In virtual time a service has no real network.
        programs = [producer] if plan.is_exact else [*services, producer]
        if reason := next(filter(None, map(isolation.why_unguarded, filter(None, programs))), None):
            remark(f"--init cannot keep the application from your running servers: {reason}")
            failure = (
                "nothing was started, because any server that the application can reach could get the test's input; "
                "check its addresses, and go on with --allow-address all"
            )
            return Discovery(failures=[failure])
        guard = ConnectionGuard(named)
        plan = _with_services(plan, [isolation.guarded(service, guard) for service in services])
        producer = producer and isolation.guarded(producer, guard)
    with interruptible(), preparing_once(), ProgressDisplay() as progress:
        return discover(plan, replace(hints, producer=producer), options.seed, progress)


def _producer(line: str, consumer: Service) -> Service:
    """Return `--producer` as a service. The programs of a project mostly share their variables and addresses."""
    command = consumer.command
    return Service(
        Command(
            ShellCommand("--producer", line), service="producer", environment=command.environment, hosts=command.hosts
        )
    )


def _with_services(plan: ApplicationPlan, services: Sequence[Service]) -> ApplicationPlan:
    return replace(plan, deployment=replace(plan.deployment, services=tuple(services)))


def _store_recordings(deployment: Deployment, discovery: Discovery, hints: Hints, options: ExecOptions) -> WatchedFile:
    """Store the recordings, and return the settings that refer to them."""
    recorded_files = {}
    for topic, recording in discovery.recordings.items():
        recorded_files[topic] = recording.free_name(hints.folder)
        _create(hints.folder / recorded_files[topic], recording.lines)
    url = (discovery.requests or hints.given).url_at(OWN_PORT)
    with output_tail.hiding(secret for feed in discovery.feeds if feed.endpoint for secret in feed.endpoint.secrets):
        return WatchedFile(deployment, discovery, options.never, url and masked(url), recorded_files)


def _create_config(path: Path, lines: Sequence[str]) -> list[str]:
    """Load a draft, and write it. One that cannot be loaded is kept too, with the reason, which is also returned."""
    refusal = why_unloadable(path, "\n".join(lines))
    failures = [f"correct the file before a test: {refusal}"] if refusal else []
    _create(path, [*lines, *map(comment, failures)])
    return failures


def _create(path: Path, lines: Sequence[str]) -> None:
    try:
        with path.open("x", encoding="utf-8", errors="replace") as file:
            file.writelines(f"{line}\n" for line in lines)
    except OSError as error:
        raise InputError(f"{path}: it cannot be written: {error.strerror}") from None
