"""A campaign over many sittings: a ledger says which seeds were run on which state of the project, and what came of it.

The ledger is a file of JSON lines, one for each stretch of seeds: `commit`, `mode`, `first`, `seeds`, `verdicts`,
`failing` (the seeds that were not valid), `excused` (how many losses, by the reason), `digest`, `duration_us` (for how
long faults strike; 30 s where a line does not say). This is format 1; a later one will say so in `format`, and later
fields of this one are left alone. A later sitting goes on behind the highest seed that was ever run in that mode, so
every sitting tries what nobody has seen before. A stretch that was interrupted leaves no line, and one whose line was
not written to its end has none: it is run again.
"""

import json
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from fencepost import __version__
from fencepost.harness.search.campaign import Campaign, CampaignConfig, Progress, run_campaign
from fencepost.harness.simulation.spec import DEFAULT_DURATION_US, MODES, RunSpec
from fencepost.histories.errors import InputError, StoreError

#: The version of the ledger's format.
FORMAT = 1
#: Seeds in one stretch: what an interruption may cost.
BATCH_SEEDS = 100
#: Seeds below are other campaigns', tests' and documents'.
FIRST_SEED = 100_000


@dataclass(frozen=True, slots=True)
class SeedRange:
    """One line of the ledger. excused: None in lines from before it was noted."""

    commit: str
    mode: str
    first: int
    seeds: int
    verdicts: dict[str, int] = field(default_factory=dict)
    failing: list[int] = field(default_factory=list)
    digest: str = ""
    excused: dict[str, int] | None = None
    duration_us: int = DEFAULT_DURATION_US


@dataclass(frozen=True, slots=True)
class Ledger:
    """What is known of earlier sittings. torn: where a last line stands that was not written to its end, or None."""

    batches: list[SeedRange]
    torn: str | None = None


@dataclass(slots=True)
class Total:
    """Of one mode, commit and duration: how many seeds gave which verdict, and what was excused, by the reason.

    unnoted: of how many of the seeds the ledger does not say what was excused.
    """

    verdicts: dict[str, int] = field(default_factory=lambda: {"valid": 0, "invalid": 0, "unknown": 0})
    excused: dict[str, int] = field(default_factory=dict)
    unnoted: int = 0


def read_ledger(path: Path) -> Ledger:
    """The ledger; empty when there is no such file. Raises InputError for a line that is none of a ledger's."""
    try:
        lines = path.read_text(encoding="utf-8-sig").split("\n")
    except FileNotFoundError:
        return Ledger([])
    except (OSError, UnicodeDecodeError) as error:
        raise InputError(f"{path}: the ledger cannot be read: {error}") from None
    last, torn = lines.pop(), None
    if last and _is_torn(last):
        torn = f"{path} line {len(lines) + 1}"
    elif last:
        lines.append(last)
    return Ledger([_read_batch(line, f"{path} line {number}") for number, line in enumerate(lines, start=1)], torn)


def _is_torn(last: str) -> bool:
    """Whether a last line without a line's end is a part of one."""
    try:
        json.loads(last)
    except ValueError:
        return True
    return False


def _read_batch(line: str, where: str) -> SeedRange:
    try:
        data = json.loads(line)
        written = data.get("format", FORMAT)
        batch = SeedRange(**{name: value for name, value in data.items() if name in SeedRange.__slots__})
    except (ValueError, TypeError, AttributeError):
        raise InputError(f"{where}: this is not a line of a soak's ledger; move the file away to "
                         "begin a new one") from None
    if written != FORMAT:
        raise InputError(f"{where}: format {written!r:.60} cannot be read; this Fencepost reads format {FORMAT}")
    for name, (is_allowed, allowed) in _ALLOWED.items():
        value = getattr(batch, name)
        if not is_allowed(value):
            raise InputError(f"{where}: {name} is {value!r:.60}; it must be {allowed}")
    return batch


def _is_count(value: Any) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and value >= 0


def _are_counts(value: Any) -> bool:
    return isinstance(value, dict) and all(map(_is_count, value.values()))


def _is_text(value: Any) -> bool:
    return isinstance(value, str)


#: What may stand in a field of a line, and the same in words.
_ALLOWED: dict[str, tuple[Callable[[Any], bool], str]] = {
    "commit": (_is_text, "a text"),
    "mode": (lambda value: value in MODES, " or ".join(MODES)),
    "first": (_is_count, "a whole number from 0"),
    "seeds": (_is_count, "a whole number from 0"),
    "verdicts": (_are_counts, "an object of whole numbers"),
    "failing": (lambda value: isinstance(value, list) and all(map(_is_count, value)), "a list of seeds"),
    "digest": (_is_text, "a text"),
    "excused": (lambda value: value is None or _are_counts(value), "an object of whole numbers"),
    "duration_us": (_is_count, "a whole number of microseconds"),
}


def next_seed(ledger: Ledger, mode: str) -> int:
    """The first seed that was never run in that mode."""
    return max(
        (batch.first + batch.seeds for batch in ledger.batches if batch.mode == mode), default=FIRST_SEED)


def soak(
    path: Path, mode: str, seeds: int, jobs: int, store: Path, progress: Progress,
    duration_us: int = DEFAULT_DURATION_US,
) -> Iterator[tuple[Campaign, SeedRange, bool]]:
    """Run the next seeds, stretch by stretch; gives each, and whether it is in the ledger. It is before the next one
    begins. Ctrl-C ends the soak, and so does a ledger that cannot be written: the campaign says so in `unstored`. The
    last stretch is then what was seen of one that is not in the ledger; its seeds are run again by the next sitting.

    Raises InputError for a ledger that cannot be read.
    """
    commit = current_commit()
    first = next_seed(read_ledger(path), mode)
    for begin in range(first, first + seeds, BATCH_SEEDS):
        spec = RunSpec(seed=0, mode=mode, duration_us=duration_us, draws_cluster=True)
        config = CampaignConfig(spec, begin, min(BATCH_SEEDS, first + seeds - begin), jobs, store)
        campaign = run_campaign(config, progress)
        batch = _batch_of(campaign, commit)
        is_logged = not campaign.interrupted
        if is_logged:
            try:
                _append(path, batch)
            except StoreError as error:
                campaign.unwritten.append(str(error))
                is_logged = False
        yield campaign, batch, is_logged
        if not is_logged:
            return


def _batch_of(campaign: Campaign, commit: str) -> SeedRange:
    config = campaign.config
    return SeedRange(
        commit, config.spec.mode, config.first, len(campaign.outcomes) if campaign.interrupted else config.seeds,
        {verdict: campaign.count(verdict) for verdict in ("valid", "invalid", "unknown")},
        [outcome.seed for outcome in campaign.sorted_outcomes() if outcome.verdict != "valid"], campaign.digest,
        {reason: len(excuses) for reason, excuses in campaign.excused_by_reason().items()}, config.spec.duration_us)


def _append(path: Path, batch: SeedRange) -> None:
    """Add a line. A torn last line goes, one that only lacks its end is given it."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a+b") as file:
            file.seek(0)
            last = file.read().rpartition(b"\n")[2]
            if last and _is_torn(last.decode("utf-8")):
                file.truncate(file.tell() - len(last))
            elif last:
                file.write(b"\n")
            file.write(json.dumps(asdict(batch)).encode() + b"\n")
    except OSError as error:
        raise StoreError(f"{path}: the ledger cannot be written: {error.strerror or error}") from None


def current_commit() -> str:
    """The project's commit, with a + when something was changed since; the version where it is no checkout."""
    here = Path(__file__).resolve().parent
    top = _git(here, "rev-parse", "--show-toplevel")
    # An install may lie in a repository that is its user's.
    if top is None or Path(top).resolve() != here.parents[1]:
        return __version__
    return _git(here, "describe", "--always", "--abbrev=12", "--dirty=+") or __version__


def _git(folder: Path, *arguments: str) -> str | None:
    """What git says of a folder, or None."""
    try:
        said = subprocess.run(["git", "-C", str(folder), *arguments], capture_output=True, text=True, check=True)
    except (OSError, subprocess.CalledProcessError):
        return None
    return said.stdout.strip()


def totals(batches: list[SeedRange]) -> dict[tuple[str, str, int], Total]:
    """By (mode, commit, duration), in the order of the ledger."""
    sums: dict[tuple[str, str, int], Total] = {}
    for batch in batches:
        total = sums.setdefault((batch.mode, batch.commit, batch.duration_us), Total())
        for counts, more in ((total.verdicts, batch.verdicts), (total.excused, batch.excused or {})):
            for name, count in more.items():
                counts[name] = counts.get(name, 0) + count
        if batch.excused is None:
            total.unnoted += batch.seeds
    return sums
