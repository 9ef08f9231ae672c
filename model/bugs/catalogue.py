"""The catalogue: the one table of known bugs and differences between releases, and what switches them on."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cache
from importlib import import_module
from typing import Literal

from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.model.bugs.affected import Product
from fencepost.model.bugs.flaw_runs import Outcome
from fencepost.model.bugs.registry import KnownBug
from fencepost.model.configuration.known import RELEASE_OF_MODE
from fencepost.model.kernel.composition import Composer

#: The modules beside this one that export `BUGS`.
AREAS = (
    "raft",
    "raft_flaws",
    "controller",
    "kraft_broker",
    "zk_controller",
    "zk_controller_flaws",
    "replication",
    "log_cleanup",
    "log_directories",
    "groups",
    "zookeeper",
    "zk_broker",
    "zk_client",
    "metadata_log",
    "deltas",
    "eligible_leaders",
    "voter_changes",
    "share_groups",
    "tiered_storage",
    "migration",
    "migration_flaws",
    "transactional_log",
    "transactions",
    "coordinator_loads",
    "consumer_groups",
    "java_clients",
    "merged_fixes",
    "behaviours",
    "listed_fixes",
    "listed_flaws",
)


@cache
def all_entries() -> dict[str, KnownBug]:
    """Every entry of the catalogue by its id, sorted by id."""
    bugs = [bug for area in AREAS for bug in import_module(f"fencepost.model.bugs.{area}").BUGS]
    return {bug.bug_id: _with_measured(bug) for bug in sorted(bugs, key=lambda bug: str(bug.bug_id))}


def _with_measured(bug: KnownBug) -> KnownBug:
    """The runs name releases of Kafka, so they do not fit the range of a flaw in ZooKeeper."""
    shown = tuple(run.release for run in bug.runs if run.outcome is Outcome.SHOWN and not run.has_kafka_timeouts)
    if not shown or bug.releases.product is Product.ZOOKEEPER:
        return bug
    return replace(bug, releases=replace(bug.releases, measured=shown))


@cache
def all_bugs() -> dict[str, KnownBug]:
    """The entries that a rule is known to catch. Each has a reproduction."""
    return {bug_id: bug for bug_id, bug in all_entries().items() if bug.rules}


def find_bug(bug_id: str, mode: Literal[Mode, "any"]) -> KnownBug:
    """Return the bug with that id. Raises InputError if it is unknown or belongs to another mode."""
    bugs = all_entries()
    bug = bugs.get(bug_id)
    if bug is None:
        hint = did_you_mean(bug_id, bugs, listed_by="fencepost bugs")
        raise InputError(f"--bug {bug_id}: there is no such bug; {hint}")
    if not bug.rules and not bug.patches:
        raise InputError(
            f"--bug {bug_id}: the model cannot have this flaw; `fencepost bugs show {bug_id}` describes it"
        )
    if bug.mode not in (mode, "any"):
        raise InputError(f"--bug {bug_id}: this bug needs --mode {bug.mode}, not {mode}")
    return bug


def consumer_config_with(bug_ids: Sequence[str], mode: Mode, given: Mapping[str, str]) -> dict[str, str]:
    """Return the `given` properties of the old consumer, plus those that these bugs need.

    Raises InputError if a bug is unknown or the properties conflict.
    """
    return _config_with({bug_id: find_bug(bug_id, mode).consumer_config for bug_id in bug_ids}, given)


def consumer_properties_with(bug_ids: Sequence[str], mode: Mode, given: Mapping[str, str]) -> dict[str, str]:
    """Like `consumer_config_with`, for current consumers."""
    return _config_with({bug_id: find_bug(bug_id, mode).consumer_properties for bug_id in bug_ids}, given)


def kafka_config_with(bug_ids: Sequence[str], mode: Mode, given: Mapping[str, str]) -> dict[str, str]:
    """Return the `given` properties of brokers and controllers, plus those that these bugs need.

    Raises InputError if a bug is unknown or the properties conflict.
    """
    return _config_with({bug_id: find_bug(bug_id, mode).kafka_config for bug_id in bug_ids}, given)


def _config_with(needed: Mapping[str, tuple[tuple[str, str], ...]], given: Mapping[str, str]) -> dict[str, str]:
    config = dict(given)
    for bug_id, settings in needed.items():
        for name, value in settings:
            if config.setdefault(name, value).lower() != value.lower():
                raise InputError(f"--bug {bug_id}: this bug needs {name}={value}, not {config[name]}")
    return config


@cache
def behaviour_patches(release: str) -> tuple[type, ...]:
    """Return the patches that make the model behave like a release such as "4.0.2", apart from its flaws."""
    behaviours = [bug for bug in all_entries().values() if bug.is_behaviour and bug.releases.includes(release)]
    return tuple(patch for bug in behaviours for patch in bug.patches)


def composer_with(
    bug_ids: Sequence[str], mode: Mode, flaws: Sequence[str] = (), release: str | None = None
) -> Composer:
    """Return the composer for the behaviour of a release, with these bugs switched on.

    flaws: the ids of a release's flaws. They need no mode and no setting.
    release: such as "4.0.2"; by default that of the mode.
    Raises InputError if a bug is unknown, or two bugs contradict each other.
    """
    patches = [patch for bug_id in dict.fromkeys(bug_ids) for patch in find_bug(bug_id, mode).patches]
    for flaw in flaws:
        if flaw not in all_entries():
            raise InputError(f"flaws: this version of Fencepost does not know {flaw!r:.60}; upgrade, or take it out")
        patches += all_entries()[flaw].patches
    patches += behaviour_patches(release or RELEASE_OF_MODE[mode])
    try:
        composer = Composer(patches)
        for base in {base: None for patch in patches for base in patch.__mro__[1:] if base is not object}:
            composer(base)
    except ValueError as error:
        options = [f"--bug {bug_id}" for bug_id in bug_ids] + (["--as-released"] if flaws else [])
        raise InputError(f"{' '.join(options)}: cannot be switched on together: {error}") from None
    return composer


def is_known_for(flaw: str, rule: str) -> bool:
    """Return whether the catalogue says that a flaw itself can break a rule."""
    bug = all_entries()[flaw]
    return rule in bug.rules + bug.also
