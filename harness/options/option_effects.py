"""Finds options that the workload cannot use. A valid run would otherwise seem to have tested them.

Example: `--transaction-version 1 --workload plain` runs no transaction. Likewise, a known bug that `--bug` switches on
may need an opt-in kind of fault, which `--faults all` leaves out.

The spec is the description of the run that the options gave. Its `faults` and `workload` are lists if a schedule file
has them, and None if they will be generated. `draw_from` is the value of `--faults`.
"""

from fencepost.harness.options.configuration_files import consumer_options, named
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import uses_transactions
from fencepost.harness.spec.run_spec import PLAIN, RunSpec, names_own_workload
from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.workload import Op
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.configuration.effective import KAFKA_TIMEOUTS, SHORTENED_BY
from fencepost.model.configuration.known import client_fields
from fencepost.model.configuration.modelled import field_text
from fencepost.nemesis.generators.selection import ALL, selected_kinds

_TRANSACTIONAL_ID = "transactional.id"
#: The properties that only the members of a group use.
OF_MEMBERS = ("group.protocol", "group.remote.assignor", "partition.assignment.strategy", "enable.auto.commit")
#: The operations that start a member.
_JOINS = ("poll", "subscribe", "commit-offsets")


def missing_faults(spec: RunSpec) -> list[str]:
    """Return the opt-in kinds of fault that the spec's bugs need, and that its `--faults` does not name."""
    needed = dict.fromkeys(kind for bug in spec.bugs for kind in all_entries()[bug].faults)
    if spec.faults is not None or not needed:
        return []
    selected = (*selected_kinds(spec.draw_from, spec.mode), *map(str.strip, spec.draw_from.split(",")))
    return [kind for kind in needed if kind not in selected]


def with_missing_faults(spec: RunSpec) -> str:
    """Return the value of --faults with which the spec's bugs can show."""
    return ",".join([spec.draw_from, *missing_faults(spec)])


def bug_notes(spec: RunSpec) -> list[str]:
    """Return a note if a bug needs kinds of fault that few seeds or none generate."""
    if not (missing := ", ".join(missing_faults(spec))):
        return []
    bugs, kinds = " and ".join(spec.bugs), with_missing_faults(spec)
    # If the seeds choose their own clusters, a few of them add opt-in kinds to `all`.
    how = "only some seeds generate" if spec.draws_cluster and spec.draw_from == ALL else "are not generated here"
    return [f"--bug {bugs} needs faults that {how} ({missing}); add --faults {kinds}"]


def sweep_bug_notes(spec: RunSpec) -> list[str]:
    """Return a note for each workload and kind of fault that a bug needs, and that a sweep of failovers lacks."""
    if spec.faults is not None or spec.procedure is not None:
        return []
    notes = []
    for bug in spec.bugs:
        entry = all_entries()[bug]
        if entry.workload and not spec.workload_kind:
            notes.append(f"--bug {bug} needs operations that a sweep does not have; add --workload {entry.workload}")
        if kinds := ", ".join(kind for kind in entry.faults if not has_trait(kind, Trait.CHANGES_VOTERS)):
            notes.append(f"--bug {bug} needs faults that a sweep does not inject ({kinds}); leave out --sweep")
    return notes


def check_effects(spec: RunSpec, options: SimulationOptions, schedule: str) -> list[str]:
    """Raise InputError for an option that has no effect, and return a note for such a property in a file.

    schedule: the name of the file that the spec's workload comes from, if it has one.
    """
    if options.has_own_workload:
        return []
    is_plain = options.workload_kind == PLAIN
    is_file = names_own_workload(spec) and spec.workload is not None
    schedule = spec.workload_kind if is_file else schedule
    if options.transaction_version and not uses_transactions(spec):
        raise InputError(
            "--transaction-version: --workload plain has no transactions; leave one of them out"
            if is_plain
            else f"--transaction-version: the workload of {schedule} has no transactions; "
            + ("add a txn to it, or leave the option out" if is_file else "add --workload transactions")
        )
    if spec.workload is not None and not any(map(_joins_group, spec.operations)):
        _, of_current_consumer = consumer_options(options)
        for given in of_current_consumer:
            if given.name in OF_MEMBERS:
                raise InputError(
                    f"--consumer-property {given.name}: the workload of {schedule} has no consumer; "
                    "add a poll to it, or leave the property out"
                )
    if not is_plain or _TRANSACTIONAL_ID not in spec.producer_properties:
        return []
    # A transactional.id without transactions is an error on the command line, but only a note in a file.
    origin = spec.sources.get(_TRANSACTIONAL_ID, schedule)
    if origin == "--producer-property" and options.producer_property:
        raise InputError(f"{origin} {_TRANSACTIONAL_ID}: --workload plain has no transactions; leave one of them out")
    return [f"{origin}: {_TRANSACTIONAL_ID} has no effect, because --workload plain has no transactions"]


def shortened_client_times(spec: RunSpec, options: SimulationOptions) -> list[str]:
    """Return a note for each time of a client that is typed on the command line, and that the profile divides."""
    if spec.profile != "campaign":
        return []
    config, notes = config_of(spec), []
    for flag, typed, client in (
        ("--producer-property", named("--producer-property", options.producer_property), config.producer),
        ("--consumer-property", consumer_options(options)[1], config.client),
    ):
        for given in typed:
            item = client_fields().get(given.name)
            if item is None or item.metadata["unit"] != "ms":
                continue
            if (used := field_text(item, getattr(client, item.name))) != given.value:
                notes.append(
                    f"{flag} {given.name}={given.value}: the run has {used}, because it divides clients' times by "
                    f"{SHORTENED_BY}; --profile {KAFKA_TIMEOUTS} keeps them"
                )
    return notes


def _joins_group(operation: Op) -> bool:
    return operation.f in _JOINS or (operation.f == "txn" and bool(operation.topics))
