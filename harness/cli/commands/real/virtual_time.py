"""`fencepost real kafka --virtual-time`, which spells out options of `run` or `campaign` with `--real-kafka`.

A schedule with a workload needs no flag, because only whole Kafka can follow it.
"""

from dataclasses import replace
from pathlib import Path

from fencepost.harness.cli.commands.campaign.command import CampaignOptions, run_seeds
from fencepost.harness.cli.commands.real.servers import RealKafkaOptions
from fencepost.harness.cli.commands.runs.run import run_once
from fencepost.harness.cli.options import refuse, typed_parameters
from fencepost.harness.engines.kafka.generated_settings import LONG_DURATION_US
from fencepost.harness.engines.servers.connection.consumer_settings import FETCH_BYTES
from fencepost.harness.java.class_paths import is_before
from fencepost.harness.options.configuration_files import describes_cluster, named
from fencepost.harness.options.given import DEFAULT_SEED, NO_FAULTS
from fencepost.harness.results.runs.on_real_brokers import OLDEST_RELEASE
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.spec.generated_cluster import given_producer_properties, given_properties
from fencepost.harness.spec.obstacles.virtual_obstacles import CannotFollowError
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import scenario_named
from fencepost.harness.spec.schedules.schedule_file import content_of, examples, is_spec, own_simulation
from fencepost.histories.errors import InputError
from fencepost.histories.store import SPEC, run_file
from fencepost.model.configuration.effective import KAFKA_TIMEOUTS

#: With these, segments roll and fetches fill within a run.
BUSY_LOGS = {"log.segment.bytes": "1048576", "log.roll.ms": "5000", "replica.fetch.max.bytes": str(FETCH_BYTES)}
#: Beside a simulated run, each of these asks for its faults under a generated workload in real time.
_OF_REAL_TIME = ("workload_kind", "rate", "upgrade_to", "bootstrap_server")


def run_in_virtual_time(options: RealKafkaOptions) -> int:
    """Be `run --real-kafka` or `campaign --real-kafka`, and return the exit code. Raises InputError."""
    return (run_seeds if options.is_campaign else run_once)(spelled_out(options))


def spelled_out(options: RealKafkaOptions) -> CampaignOptions:
    """Return the options of `run` or `campaign` that those of `real kafka --virtual-time` stand for."""
    given = {name: value for name, value in vars(options).items() if name in vars(CampaignOptions())}
    given |= dict.fromkeys(name for name in ("rate", "clients") if not typed_parameters([name]))
    first = DEFAULT_SEED if options.seed is None else options.seed
    spelled = CampaignOptions.of(given | {"real_kafka": True, "first": first})
    if options.schedule is not None:
        return spelled if _may_have_workload(options.schedule) else replace(spelled, rate=options.rate)
    if not options.fault and not describes_cluster(spelled):  # the seed chooses all of the following
        return spelled
    has_generated_faults = not options.fault and options.faults != NO_FAULTS
    return replace(
        spelled,
        rate=options.rate,
        profile=KAFKA_TIMEOUTS,
        duration=options.duration or (LONG_DURATION_US if has_generated_faults else None),
        broker_property=(*_busy_logs(options), *options.broker_property),
    )


def _busy_logs(options: RealKafkaOptions) -> list[str]:
    given = {item.name for item in named("--broker-property", options.broker_property)}
    given |= {"log.roll.ms"} if "log.roll.hours" in given else set()  # Kafka would ignore the hours
    return [f"{name}={text}" for name, text in BUSY_LOGS.items() if name not in given and not options.has_own_cluster]


def _may_have_workload(schedule: Path) -> bool:
    """Return whether a schedule has operations, perhaps in its `simulation`, or is a stored run with its own rate."""
    if not schedule.exists() and str(schedule) not in examples():
        return True  # the id of a known bug, or a mistake that `run` reports
    data = content_of(_file_of(schedule) if schedule.exists() else examples()[str(schedule)])
    if is_spec(data) and "target" not in data:
        return True
    simulation = own_simulation(data, str(schedule))
    return _has_workload(simulation.run if simulation else data)


def _file_of(schedule: Path) -> Path:
    return run_file(schedule, SPEC) if schedule.is_dir() else schedule


def _has_workload(data: object) -> bool:
    return isinstance(data, dict) and data.get("workload") is not None


def run_written_workload(options: RealKafkaOptions) -> int | list[str]:
    """Give a schedule with a workload to whole Kafka, and return the exit code. Raises InputError.

    Returns notes instead if the run is one in real time: the schedule has no workload, or it is a simulated run of
    which only the faults can be used.
    """
    if (schedule := options.schedule) is None:
        return []
    data = content_of(_file_of(schedule)) if schedule.exists() else None
    if not _has_workload(data) and scenario_named(schedule) is None:
        return []
    is_simulated_run = is_spec(data) and "target" not in (data or ())
    why = _why_in_real_time(options) if is_simulated_run else None
    if why is None:
        refuse(["bootstrap_server"], f"a running cluster cannot follow the workload of {schedule}; leave one out")
        remark(f"{schedule}: it has a workload, which needs whole Kafka in virtual time")
        try:
            return run_in_virtual_time(options)
        except CannotFollowError as refusal:
            if not is_simulated_run:
                raise
            why = refusal.why
    _require_settings(spec_from_data(data, str(schedule)), options)
    return [f"{schedule}: only its faults are used, in real time and without its workload: {why}"]


def _why_in_real_time(options: RealKafkaOptions) -> str | None:
    if typed := typed_parameters(_OF_REAL_TIME):
        return f"with {typed[0].opts[0]}, real clients run a generated workload"
    if is_before(options.kafka_version or OLDEST_RELEASE, OLDEST_RELEASE):
        return f"Kafka {options.kafka_version} is too old for virtual time"
    return None


def _require_settings(stored: RunSpec, options: RealKafkaOptions) -> None:
    """Raise InputError if a run of only the faults would lose a setting that the stored run's user gave."""
    for flag, settings, typed, has_file in (
        ("--broker-property", given_properties(stored), options.broker_property, options.has_own_cluster),
        ("--topic-config", stored.topic_config, options.topic_config, False),
        (
            "--producer-property",
            given_producer_properties(stored),
            options.producer_property,
            options.producer_properties,
        ),
    ):
        names = {item.name for item in named(flag, typed)}
        if not has_file and (lost := [f"{flag} {name}={settings[name]}" for name in settings if name not in names]):
            raise InputError(f"{options.schedule}: real brokers take only its faults, so add {' '.join(lost)}")
