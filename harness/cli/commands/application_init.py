"""`fencepost exec --init`: reads a project, watches a command, or watches the services of an existing file.

A new file also gets the options that the user typed, with stars for what may be a secret.
"""

import os
import shlex
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.checkers.kafka.application.effects import effects_line
from fencepost.harness.application.deployment.building import with_service
from fencepost.harness.application.deployment.config_file import DEFAULT_FILE, KEYS, SERVICE_NAME, ConfigFile
from fencepost.harness.application.deployment.description import Deployment
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.deployment.questions import MARK
from fencepost.harness.application.deployment.security import Users
from fencepost.harness.application.discovery import watched_file
from fencepost.harness.application.discovery.attempts import discover
from fencepost.harness.application.discovery.candidates import candidates_in
from fencepost.harness.application.discovery.findings import Discovery
from fencepost.harness.application.discovery.project import read_project
from fencepost.harness.application.discovery.project_file import Draft
from fencepost.harness.application.discovery.sample import OWN_PORT, GivenInput, read_input
from fencepost.harness.application.discovery.toml_lines import ALLOW_HINT, comment, feed_table, heading, setting
from fencepost.harness.application.discovery.updating import SIGNATURE, own_text, update
from fencepost.harness.application.effects.places import read_demands
from fencepost.harness.application.processes import output_tail
from fencepost.harness.application.processes.command import Environment
from fencepost.harness.application.processes.command_secrets import without_command_secrets
from fencepost.harness.application.running.plan import Plan
from fencepost.harness.cli.commands.application_clock import on_its_clock
from fencepost.harness.cli.commands.application_file import file_of, options_in
from fencepost.harness.cli.commands.application_options import ExecOptions
from fencepost.harness.cli.configuration_files import describe_cluster, mode_of, read_configuration, simulated_release
from fencepost.harness.cli.options import refuse, typed_parameters
from fencepost.harness.cli.values import TIME
from fencepost.harness.results.terminal import output
from fencepost.harness.results.terminal.layout import Rank
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.runtime.signals import interruptible
from fencepost.harness.runtime.text.plain import say
from fencepost.histories.errors import EXIT_UNKNOWN, EXIT_VALID, InputError
from fencepost.histories.text.durations import duration
from fencepost.model.configuration.releases import FOR_REAL_CLIENTS

#: The options that are only about this command's output.
_NOT_COPIED = ("json", "verbose")
_STARS = "***"
#: Many programs take only one broker.
_ONE_ADDRESS = ("KAFKA_BOOTSTRAP_SERVERS", "{kafka}")


def initialise(options: ExecOptions, plan_of: Callable[[ExecOptions, ConfigFile | None], Plan]) -> int:
    """Write the file or print what it lacks, and return the exit code. Raises InputError."""
    path = options.config or DEFAULT_FILE
    has_command = bool(options.words)
    given = read_input(options.sample, options.url)
    if has_command:
        refuse(["compose_file", "service"], "--init either reads a project or watches a command; give one of them")
    if os.path.lexists(path):
        refuse(["compose_file", "service"], f"{path} exists, and --init replaces no file; give --config NAME")
        if has_command:
            raise InputError(
                f"{path} exists, and --init replaces no file; leave out the command, or give --config NAME"
            )
        file = file_of(path, has_command=False, is_watched=True)
        assert file is not None
        if options.update:
            own_text(file.path)
        options = replace(options, **options_in(file))
        plan = plan_of(options, file)
        return _complete(file.path, plan, given, replace(options, mode=plan.deployment.cluster.mode))
    refuse(["update"], f"there is no {path} yet; leave it out")
    if path.absolute().parent.resolve() != Path.cwd():
        raise InputError(f"--config {path}: the commands of a file run in its folder, so run --init there")
    return (
        _from_command(path, plan_of(options, None), given, options)
        if has_command
        else _from_project(path, given, options)
    )


def _from_project(path: Path, given: GivenInput, options: ExecOptions) -> int:
    project = read_project(options.compose_file, options.service)
    draft = Draft(project, given._replace(url=given.url and str(_hidden(given.url))), bool(candidates_in(Path())))
    lines = list(draft.lines(_typed(options)))
    _write(path, lines)
    questions = [f"line {number}: {line}" for number, line in enumerate(lines, 1) if MARK in line and line[0] != "#"]
    found = {
        "services": list(draft.services),
        "dependencies": [one.name for one in draft.dependencies],
        "setup": [job.container.name for job in draft.jobs],
        "topics": list(draft.topics),
        "pipelines": list(map(str, draft.pipelines.values())),
    }
    if options.as_json:
        output.print_json(
            {
                "file": str(path),
                **found,
                "groups": [],
                "failures": [],
                "questions": questions,
                "left_out": draft.omissions,
            }
        )
        return EXIT_VALID
    screen = Screen(verbose=True)
    screen.heading((f"Wrote {path}", "bold"), f" from {project.file}. Nothing was started.")
    for label, names in found.items():
        screen.listed(label, [", ".join(names)] if names else [])
    screen.listed("left out", draft.omissions)
    screen.listed("answer", questions)
    screen.listed("then", ["run --init --update, which watches the services and adds what the file lacks"])
    _add_next_steps(screen, path, options)
    screen.show()
    return EXIT_VALID


def _from_command(path: Path, plan: Plan, given: GivenInput, options: ExecOptions) -> int:
    [service] = plan.deployment.services
    service = replace(service, command=service.command._replace(environment=Environment((_ONE_ADDRESS,))))
    deployment, seen = _watch(replace(plan, deployment=replace(plan.deployment, services=(service,))), given, options)
    if not (seen.read or seen.written or seen.databases):
        seen.failures.append("the command read and wrote no topic; the cluster's address is in KAFKA_BOOTSTRAP_SERVERS")
        return _print(None, seen, options)
    secrets = [*deployment.cluster.users.passwords.values(), *plan.deployment.secrets, *output_tail.inherited_secrets()]
    with output_tail.hiding([*secrets, *(secret for one in deployment.endpoints for secret in one.secrets)]):
        lines = list(_lines(deployment, seen, seen.requests or given, options))
    _write(path, lines)
    return _print(path, seen, options, has_stars=any(_STARS in line for line in lines))


def _complete(path: Path, plan: Plan, given: GivenInput, options: ExecOptions) -> int:
    deployment, seen = _watch(plan, given, options)
    if not (seen.read or seen.written or seen.failures):
        seen.failures.append("the services read and wrote no topic; if they wait for requests, add --url")
    given = seen.requests or given
    has_run = bool(seen.errors)
    lines = list(watched_file.additions(deployment, seen, given.feed or Feed(""), _shown_url(given))) if has_run else []
    if options.update:
        update(path, lines, seen.generators, has_answers=seen.effects is not None)
    return _print(path, seen, options, additions=lines)


def _watch(plan: Plan, given: GivenInput, options: ExecOptions) -> tuple[Deployment, Discovery]:
    deployment, sample = plan.deployment, given.feed or Feed("")
    if given.url:
        deployment = _with_requests(deployment, given)
    elif given.feed is not None:
        own = [
            one
            if one.endpoint or one.samples or one.command
            else replace(sample, topic=one.topic, per_second=one.per_second)
            for one in deployment.feeds
        ]
        deployment = replace(deployment, feeds=tuple(own))
    folder = Path() if deployment.file is None else deployment.file.parent
    candidates = [] if deployment.feeds or given.feed else candidates_in(folder)
    with interruptible(), ProgressDisplay() as watch:
        seen = discover(
            on_its_clock(replace(plan, deployment=deployment), options), options.seed, sample, candidates, watch
        )
    return deployment if seen.requests is None else _with_requests(deployment, seen.requests), seen


def _with_requests(deployment: Deployment, given: GivenInput) -> Deployment:
    return replace(deployment, feeds=(with_service(given.request_feed(), deployment.services), *deployment.feeds))


def _shown_url(given: GivenInput) -> str | None:
    return given.url and str(_hidden(given.url_at(OWN_PORT)))


def _write(path: Path, lines: Sequence[str]) -> None:
    try:
        with path.open("x", encoding="utf-8", errors="replace") as file:
            file.writelines(f"{line}\n" for line in lines)
    except OSError as error:
        raise InputError(f"{path}: it cannot be written: {error.strerror}") from None


def _lines(deployment: Deployment, seen: Discovery, given: GivenInput, options: ExecOptions) -> Iterator[str]:
    yield f"{SIGNATURE}, from a run without faults. Check it, and then run"
    yield "# `fencepost exec --quick`. Each option of `fencepost exec` can be a key up here."
    typed = _typed(options) | {"topic": [*options.topics, *watched_file.new_topics(deployment, seen)]}
    pipelines, [service] = typed.pop("pipeline", None), deployment.services
    typed.pop("effects", None)
    demands = [effects_line(*pair) for pair in read_demands(options.effects).items()]
    yield from ("", *(setting(*pair) for pair in typed.items()), *demands, *watched_file.top_lines(deployment, seen))
    yield from () if "allow" in typed or seen.uses_transactions else ALLOW_HINT
    for feed in deployment.feeds:
        yield from () if feed.endpoint else feed_table(feed, None)
    yield from watched_file.feed_lines(deployment, seen, given.feed or Feed(""), _shown_url(given))
    yield from watched_file.dependency_lines(deployment, seen)
    yield from heading("service", min(filter(SERVICE_NAME.fullmatch, seen.groups), key=len, default="app"))
    yield from (comment(f"Group {name} reads {', '.join(sorted(own))}.") for name, own in seen.groups.items() if own)
    yield setting("command", _command_line(service.command.words_with({})))
    yield "environment." + setting(*_ONE_ADDRESS)
    yield from watched_file.start_lines(deployment, seen, service)
    yield from [setting("pipeline", pipelines)] if pipelines else ()


def _typed(options: ExecOptions) -> dict[str, object]:
    """Return the other options that were given, by their keys. A user has only the name."""
    found: dict[str, object] = {}
    for option in typed_parameters(vars(options).keys() - {"words"}):
        key, value = option.opts[0].removeprefix("--"), getattr(options, str(option.name))
        if isinstance(value, Users):
            found[key] = value.names
        elif key in KEYS and key not in _NOT_COPIED:
            found[key] = duration(value).replace(" ", "") if option.type is TIME else _hidden(value)
    return found


def _command_line(words: Sequence[str]) -> str:
    return shlex.join(str(_hidden(word)) for word in without_command_secrets(words))


def _hidden(value: object) -> object:
    """Return a value with stars for what may be a secret."""
    if isinstance(value, tuple):
        return list(map(_hidden, value))
    if not isinstance(value, str):
        return value
    [text] = without_command_secrets([value])
    return output_tail.without_secrets(os.fsdecode(output_tail.without_passwords(os.fsencode(text))))


def _print(
    path: Path | None,
    seen: Discovery,
    options: ExecOptions,
    has_stars: bool = False,
    additions: Sequence[str] | None = None,
) -> int:
    """Say what watching has found, and return the exit code. `additions` is None for a new file."""
    code = EXIT_UNKNOWN if seen.failures else EXIT_VALID
    found = {
        "topics": sorted(seen.read | seen.written),
        "groups": list(seen.groups),
        "pipelines": list(map(str, seen.pipelines)),
        "effects": list(dict.fromkeys(place for _, place in seen.work)),
    }
    if options.as_json:
        changes = {"add": additions or [], "remove": list(seen.generators)}
        output.print_json({"file": path and str(path), **found, "failures": seen.failures, **changes})
        return code
    screen, verb = Screen(verbose=True), "Wrote" if additions is None else "Watched the services of"
    screen.heading((f"{verb} {path}" if path else "No file was written", "bold"))
    screen.listed("failed", seen.failures)
    screen.quote("output", seen.output[-5:], Rank.ALWAYS)
    if path is not None:
        for label, names in found.items():
            screen.listed(label, [", ".join(names) or "none"])
        if (
            seen.fed
            and not (options.sample or seen.databases)
            and additions is None
            and (seen.failures or not seen.pipelines)
        ):
            screen.listed("note", ['its input was {"id": N}; run `fencepost exec --init --sample JSON` with yours'])
        if has_stars:
            screen.listed("note", [f"{_STARS} stands for a secret; pass that in a variable"])
        if not seen.failures and (options.update or not additions):
            _add_next_steps(screen, path, options)
    screen.show()
    if additions:
        advice = "Add these lines, or replace those with the same key; --update does that:"
        for line in ["These settings were added:" if options.update else advice, "", *additions]:
            say(line)
    return code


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
    given = read_configuration(replace(options, broker_property=()), description, mode)
    return f" --kafka-version {simulated_release(None, given, mode)[0] or FOR_REAL_CLIENTS[mode].name}"
