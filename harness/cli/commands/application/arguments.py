"""Reads the options of `exec`, `cluster` and `client` into a `Deployment` and a list of `Schedule`s.

The deployment has the cluster, the user's programs, and what to check. A schedule has the faults of one run: a built-in
scenario such as `lost-ack`, or a file. One that only `--schedule all` selected `is_optional`, and is dropped where it
does not apply.
"""

from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.harness.cli.commands.application.options import ApplicationOptions, ExecOptions
from fencepost.harness.cli.options import (
    typed_parameters,
)
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS, ScenarioAim, Schedule
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.nemesis.core.faults import Fault, at_time

if TYPE_CHECKING:
    from fencepost.harness.spec.schedules.schedule_file import GivenSchedule
    from fencepost.harness.tools.applications.deployment.config_file import ConfigFile
    from fencepost.harness.tools.applications.deployment.description import Deployment

#: The options that `describe` takes as they are.
_AS_GIVEN = (
    *("topics", "bugs", "pipelines", "allow", "store", "records", "host", "port", "advertised_host"),
    *("expect", "verify", "input_ids", "output_ids", "first_broker_id", "tls", "client_certs", "users"),
    *("key", "schema_registry", "instances", "setup", "restarts", "until_caught_up", "feeds", "dead_letters"),
    *("schema_registry_port", "init", "effects", "effects_per_input", "oauth"),
)
_TIMES = ("recover_within", "timeout", "duration", "grace_period", "token_lifetime")


def read_deployment(options: ApplicationOptions, file: ConfigFile | None = None) -> tuple[list[Schedule], Deployment]:
    """Return the schedules that the options name, and what they describe with a command and a file."""
    from fencepost.harness.cli.commands.application.stored_cluster import with_stored_cluster
    from fencepost.harness.tools.applications.deployment.building import describe

    schedules, arguments = _read_arguments(with_stored_cluster(options))
    typed = [str(option.name) for option in typed_parameters(vars(options).keys() - {"words"})]
    if options.words:
        typed.append("command")
    deployment = describe(
        arguments | {"command": options.words or (file and file.settings.get("command"))}, file, typed
    )
    if options.key and not (deployment.expected.pipelines or options.init):
        raise InputError("--key: use it with --pipeline")
    if (host := deployment.cluster.host) in ("0.0.0.0", "::") and deployment.cluster.advertised_host is None:
        remark(f"--host {host}: clients in a container cannot reach that address; give --advertised-host too")
    if not deployment.dependencies:
        unfit = [
            schedule
            for schedule in schedules
            if schedule.name in SCENARIOS and SCENARIOS[schedule.name].hits_dependency
        ]
        if name := next((schedule.name for schedule in unfit if not schedule.is_optional), None):
            raise InputError(f"--schedule {name}: it needs a table [dependency.NAME] in fencepost.toml; add one")
        schedules = [schedule for schedule in schedules if schedule not in unfit]
    return schedules, deployment


def _read_arguments(options: ApplicationOptions) -> tuple[list[Schedule], dict[str, Any]]:
    """Return the schedules that the options name, and the arguments of `describe`. Raises InputError."""
    from fencepost.harness.options.configuration_files import (
        describe_cluster,
        mode_of,
        named,
        read_configuration,
        shape_of,
        simulated_release,
    )
    from fencepost.harness.results.runs.store import check_store
    from fencepost.harness.tools.applications.deployment.arguments import used_settings
    from fencepost.harness.tools.applications.results.client_bugs import read_bug_ids

    if options.topic_config and not options.topics:
        raise InputError("--topic-config: it applies to the topics of --topic; give one, or use --broker-property")
    check_store(options.store)
    description, schedules = describe_cluster(options), list[Schedule]()
    mode = options.mode
    for text in options.schedule:
        more, mode = _schedules(text, mode)
        schedules += more
    mode = mode_of(replace(options, mode=mode), description, None)
    given = read_configuration(replace(options, broker_property=()), description, mode)
    shape, properties = shape_of(options, mode, given, 1), dict[str, str]()
    if description.topics:
        raise InputError(f"{description.topics[0].origin}: topics are not taken from files; give them with --topic")
    unused: list[str] = []
    if description.nodes:
        properties, unused = used_settings(given.cluster.given, given.source)
        remark(*unused)
    release = None
    if not options.real_kafka:
        release, remarks = simulated_release(options.kafka_version, given, mode)
        remark(*remarks)
    return schedules, {
        **{name: value for name, value in vars(options).items() if name in _AS_GIVEN},
        **{name: value / 1_000_000 for name, value in vars(options).items() if name in _TIMES and value is not None},
        **{name: getattr(shape, name) for name in ("brokers", "controllers", "zookeepers", "combined")},
        "finds_effects": isinstance(options, ExecOptions),
        "mode": mode,
        "kafka_version": release,
        "remarks": unused,
        "accept": read_bug_ids(options.accept),
        "strict": options.no_excuses,
        "properties": properties
        | {item.name: item.value for item in named("--broker-property", options.broker_property)},
        "topic_config": {item.name: item.value for item in named("--topic-config", options.topic_config)},
    }


def _schedules(text: str, mode: Mode | None) -> tuple[list[Schedule], Mode | None]:
    """Return the schedules of one `--schedule`, and the mode, which a file may fix. Raises InputError."""
    from fencepost.harness.spec.schedules.schedule_file import examples, given_schedule, mode_for, own_mode
    from fencepost.histories.text.suggestions import did_you_mean

    names = list(SCENARIOS) if text == "all" else text.split(",")
    unknown = [name for name in names if name.partition(":")[0] not in SCENARIOS]
    if not unknown:
        # In SCENARIO:NAME, the label after the colon aims the faults at one service or group.
        parts = [(whole, *whole.partition(":")) for whole in names]
        return [Schedule(name, [whole], text == "all", ScenarioAim(label)) for whole, name, _, label in parts], mode
    if not Path(text).exists() and text not in examples():
        hint = did_you_mean(unknown[0], [*SCENARIOS, *examples()], listed_by="fencepost exec --help")
        raise InputError(f"--schedule {text}: there is no such scenario or file; {hint}")
    given = given_schedule(Path(text))
    given.refuse_own(("workload", "duration"), "the application is the workload")
    remark(*given.notes)
    mode = mode_for(given.data, mode, given.source) if own_mode(given.data) else mode
    return [Schedule(f"file-{Path(text).stem[:40]}", _from_their_start(given))], mode


def _from_their_start(given: GivenSchedule) -> list[Fault]:
    """Return a schedule's faults, timed from the start of the fault period.

    A stored run of an application counts their times from the start of its cluster.
    """
    from fencepost.harness.results.runs.loading import stored_report
    from fencepost.harness.spec.schedules.schedule_file import is_spec
    from fencepost.histories.store import RESULTS

    directory = Path(given.source).parent
    is_stored_run = is_spec(given.data) and (directory / RESULTS).is_file()
    from_us = (stored_report(directory).application_facts.faults_from_us or 0) if is_stored_run else 0
    return [fault if fault.at_us is None else at_time(fault, max(0, fault.at_us - from_us)) for fault in given.faults]
