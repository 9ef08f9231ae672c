"""All known bugs, from the files of their areas."""

from collections.abc import Mapping, Sequence
from functools import cache
from importlib import import_module

from fencepost.histories.errors import InputError
from fencepost.histories.suggestions import did_you_mean
from fencepost.model.bugs.registry import KnownBug
from fencepost.model.kernel.composition import Composer

#: The modules beside this one that export `BUGS`.
AREAS = (
    "raft", "controller", "kraft_broker", "zk_controller", "replication", "groups", "zookeeper", "zk_broker",
    "zk_client", "metadata_log", "eligible_leaders", "voter_changes", "migration", "migration_flaws",
)


@cache
def all_bugs() -> dict[str, KnownBug]:
    """Every known bug by its id, sorted by id."""
    bugs = [bug for area in AREAS for bug in import_module(f"fencepost.model.bugs.{area}").BUGS]
    return {bug.bug_id: bug for bug in sorted(bugs, key=lambda bug: str(bug.bug_id))}


def find_bug(bug_id: str, mode: str) -> KnownBug:
    """The bug of that id. Raises InputError when there is none, or when it is one of another mode."""
    bugs = all_bugs()
    bug = bugs.get(bug_id)
    if bug is None:
        hint = did_you_mean(bug_id, bugs, listed_by="fencepost bugs")
        raise InputError(f"--bug {bug_id}: there is no such bug; {hint}")
    if bug.mode not in (mode, "any"):
        raise InputError(f"--bug {bug_id}: this bug needs --mode {bug.mode}, not {mode}")
    return bug


def consumer_config_with(bug_ids: Sequence[str], mode: str, given: Mapping[str, str]) -> dict[str, str]:
    """The old consumer's properties: what the user gave, and the settings that these bugs are. Raises InputError when
    a bug is unknown or they contradict each other."""
    return _config_with({bug_id: find_bug(bug_id, mode).consumer_config for bug_id in bug_ids}, given)


def kafka_config_with(bug_ids: Sequence[str], mode: str, given: Mapping[str, str]) -> dict[str, str]:
    """The same for the properties of brokers and controllers."""
    return _config_with({bug_id: find_bug(bug_id, mode).kafka_config for bug_id in bug_ids}, given)


def _config_with(needed: Mapping[str, tuple[tuple[str, str], ...]], given: Mapping[str, str]) -> dict[str, str]:
    config = dict(given)
    for bug_id, settings in needed.items():
        for name, value in settings:
            if config.setdefault(name, value).lower() != value:
                raise InputError(f"--bug {bug_id}: this bug needs {name}={value}, not {config[name]}")
    return config


def composer_with(bug_ids: Sequence[str], mode: str) -> Composer:
    """The composer that switches these bugs on. Raises InputError when one is unknown or two break the same method."""
    patches = [patch for bug_id in dict.fromkeys(bug_ids) for patch in find_bug(bug_id, mode).patches]
    try:
        composer = Composer(patches)
        for base in {base: None for patch in patches for base in patch.__mro__[1:] if base is not object}:
            composer(base)
    except ValueError as error:
        raise InputError(f"--bug {' --bug '.join(bug_ids)}: cannot be switched on together: {error}") from None
    return composer
