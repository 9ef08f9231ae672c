"""The header of a result in words. The terminal, pytest, JUnit, the pages and a bug report all show these rows.

engine   whole Kafka 4.2.0 (KRaft) in virtual time, 3 brokers, 3 controllers; short timeouts
upgrade  from 4.2.0 to 4.4.0: finished
config   --producer-property: acks=1
risk     acks=1 can lose acknowledged records, whatever these runs show; see `fencepost advise`
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest, ServersUnderTest, by_source
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.spec.generated_cluster import GENERATED, GENERATED_WORDS
from fencepost.histories.text.plurals import count

#: Without --verbose, a row names so many settings of one source, and so many unusual ones.
_MOST_GIVEN, _MOST_UNUSUAL = 6, 2


class HeaderRow(NamedTuple):
    """A label with its lines. is_background: a failure leaves it out if the screen is full."""

    label: str
    lines: Sequence[str]
    is_background: bool = False


def header_rows(cluster: ClusterUnderTest | ServersUnderTest | None, verbose: bool = False) -> list[HeaderRow]:
    """Return what was tested. A run of an early release, or a history alone, has no cluster and so no rows."""
    if cluster is None:
        return []
    if isinstance(cluster, ServersUnderTest):
        release = f", release {cluster.release}" if cluster.release else ""
        rows = [HeaderRow("engine", [cluster.engine + release]), _upgrade_row(cluster)]
        return [row for row in rows if row.lines]
    model = cluster.model
    has_classes = model is not None and any((model.controller, model.coordinator, model.raft))
    describes_model = verbose or has_classes or cluster.is_own or cluster.names_release
    rows = [
        HeaderRow("engine", [_engine_words(cluster)]),
        HeaderRow("model", [model.words()] if model and describes_model else [], is_background=not has_classes),
        HeaderRow("ids", [f"your {joined(cluster.renumbered)} in this result"] if cluster.renumbered else []),
        _upgrade_row(cluster),
        HeaderRow("migration", _ending_lines(cluster.migrations) if cluster.mode == "migration" else []),
        *_config_rows(cluster, verbose),
        HeaderRow("unusual", [] if verbose else _unusual_lines(cluster.unusual)),
        HeaderRow("risk", _risk_lines(cluster.permitted_losses)),
    ]
    return [row for row in rows if row.lines]


def header_lines(cluster: ClusterUnderTest | ServersUnderTest | None, verbose: bool = False) -> list[str]:
    """Return the header as plain lines, such as "upgrade: from 4.2.0 to 4.4.0: finished"."""
    return [f"{row.label}: {line}" for row in header_rows(cluster, verbose) for line in row.lines]


def _engine_words(cluster: ClusterUnderTest) -> str:
    if cluster.model is None:
        words = f"whole {cluster.title} in virtual time, {cluster.nodes}"
    else:
        bugs = "with its known bugs" if cluster.model.is_as_released else "without most known bugs"
        words = f"the model of {cluster.title}, {cluster.nodes}, {bugs}"
    words += f", but with {joined(cluster.bugs)}" if cluster.bugs else ""
    return f"{words}; {cluster.timeouts}" if cluster.timeouts else words


def _upgrade_row(cluster: ClusterUnderTest | ServersUnderTest) -> HeaderRow:
    if cluster.upgrade_to is None:
        return HeaderRow("upgrade", [])
    (ending,) = _ending_lines(cluster.upgrades)
    return HeaderRow("upgrade", [f"from {cluster.release} to {cluster.upgrade_to}: {ending}"])


def _ending_lines(endings: Mapping[str, int]) -> list[str]:
    """Return one line on how an upgrade or a migration ended. A run that was stopped has recorded no end."""
    if sum(endings.values()) <= 1:
        return [next(iter(endings), "not finished")]
    return [", ".join(f"{ending} in {count(runs, 'run')}" for ending, runs in sorted(endings.items()))]


def _config_rows(cluster: ClusterUnderTest, verbose: bool) -> list[HeaderRow]:
    """Return the user's settings, then the other settings that affect data loss, then those of the seed."""
    given = by_source(cluster.given, None if verbose else _MOST_GIVEN)
    named = {setting.name for setting in cluster.given}
    others = [setting for setting in cluster.settings if setting.name not in named and setting.source != GENERATED]
    background = [*cluster.rack_lines, *(by_source(others) if cluster.is_own or verbose else ()), *cluster.applied]
    generated = [f"{GENERATED_WORDS}: {cluster.generated_words}"] if verbose and cluster.drawn else []
    return [
        HeaderRow("config", given, is_background=not cluster.is_own),
        HeaderRow("config", [setting.words() for setting in cluster.overridden]),
        HeaderRow("config", [*background, *generated], is_background=True),
    ]


def _unusual_lines(unusual: Sequence[str]) -> list[str]:
    more = f" and {len(unusual) - _MOST_UNUSUAL} more" if len(unusual) > _MOST_UNUSUAL else ""
    return [f"{', '.join(unusual[:_MOST_UNUSUAL])}{more} (from the seed)"] if unusual else []


def _risk_lines(permitted: Mapping[str, str]) -> list[str]:
    lost: Iterable[str] = dict.fromkeys(permitted.values())
    return [f"{joined(permitted)} can lose {joined(lost)}; `fencepost advise` shows when"] if permitted else []
