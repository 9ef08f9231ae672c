"""A soak: a campaign that can be stopped and resumed. A log (the ledger) records which seeds ran on which commit.

The log has one JSON line for each batch of seeds, with the fields `commit`, `mode`, `first`, `seeds`, `verdicts`,
`failing` (the seeds that were not valid), `excused` (the number of expected losses by reason), `digest` and
`duration_us` (how long faults are injected; 30 s if absent). This is format 1. A later format will have a `format`
field, and unknown fields are ignored.

A soak continues after the highest seed of its mode in the log, so it always tries new seeds. A batch that was
interrupted, or whose line is incomplete, is run again.
"""

import json
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from fencepost import __version__
from fencepost.harness.runtime.pool import MakePool, Pool
from fencepost.harness.search import journal
from fencepost.harness.search.campaign import Progress, run_campaign, run_seed
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.simulation.spec import DEFAULT_DURATION_US, MODES, WORKLOADS, RunSpec
from fencepost.histories.errors import InputError, StoreError

#: The version of the log's format.
FORMAT = 1
#: The number of seeds in a batch, which is the most that an interruption can lose. Workers idle at the end of each
#: batch, so on a Dask cluster it is larger: this many times the seeds that keep all workers busy.
BATCH_SEEDS, _BATCH_ROUNDS = 100, 10
_LINE_START = '{"commit": "'
#: Lower seeds are used by other campaigns, the tests and the manual.
FIRST_SEED = 100_000


@dataclass(frozen=True, slots=True)
class SeedRange:
    """One line of the log. excused: None in old lines that lack the field."""

    commit: str
    mode: str
    first: int
    seeds: int
    verdicts: dict[str, int] = field(default_factory=dict)
    failing: list[int] = field(default_factory=list)
    digest: str = ""
    excused: dict[str, int] | None = None
    duration_us: int = DEFAULT_DURATION_US
    #: As in `--workload`; empty if each seed chose.
    workload: str = ""


@dataclass(frozen=True, slots=True)
class Ledger:
    """The contents of the log. torn: the file and line number of an incomplete last line, or None."""

    batches: list[SeedRange]
    torn: str | None = None


@dataclass(slots=True)
class Total:
    """The totals for one mode, commit and duration: seeds by verdict, and expected losses by reason.

    unnoted: the number of seeds whose expected losses the log does not record.
    """

    verdicts: dict[str, int] = field(default_factory=lambda: {"valid": 0, "invalid": 0, "unknown": 0})
    excused: dict[str, int] = field(default_factory=dict)
    unnoted: int = 0


def read_ledger(path: Path) -> Ledger:
    """Read the log; it is empty if the file does not exist. Raises InputError for an invalid line."""
    try:
        lines = path.read_text(encoding="utf-8-sig").split("\n")
    except FileNotFoundError:
        return Ledger([])
    except (OSError, UnicodeDecodeError) as error:
        raise InputError(f"{path}: the soak log cannot be read: {error}") from None
    last, torn = lines.pop(), None
    if last and _is_torn(last, follows_a_line=bool(lines)):
        torn = f"{path} line {len(lines) + 1}"
    elif last:
        lines.append(last)
    return Ledger([_read_batch(line, f"{path} line {number}") for number, line in enumerate(lines, start=1)], torn)


def _is_torn(last: str, follows_a_line: bool) -> bool:
    """Return whether a last line without a newline is an incomplete one of ours, which may be removed.

    A crash can leave zero bytes. If it is the only line, it must be long enough to show that the file is a soak log.
    """
    written = last.rstrip("\0")
    if not written.startswith(_LINE_START) and not (follows_a_line and _LINE_START.startswith(written)):
        return False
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
        raise InputError(f"{where}: this is not a line of a soak log; move the file away to start a new one") from None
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


#: For each field of a line: a test of its value, and a description of the allowed values.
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
    "workload": (lambda value: value in ("", *WORKLOADS), " or ".join(WORKLOADS)),
}


def next_seed(ledger: Ledger, mode: str) -> int:
    """Return the seed after the highest that was run in that mode."""
    return max((batch.first + batch.seeds for batch in ledger.batches if batch.mode == mode), default=FIRST_SEED)


def soak(
    path: Path,
    mode: str,
    seeds: int,
    jobs: int,
    store: Path,
    progress: Progress,
    duration_us: int = DEFAULT_DURATION_US,
    workload_kind: str = "",
    make_pool: MakePool = Pool,
) -> Iterator[tuple[Campaign, SeedRange, bool]]:
    """Run the next seeds in batches. Yield each campaign, its batch, and whether the batch was written to the log.

    A batch is written before the next one starts. The soak ends on Ctrl-C, or if the log cannot be written (see the
    campaign's `unstored`). The last batch is then not in the log, and the next soak runs its seeds again.
    Raises InputError if the log cannot be read.
    """
    commit = current_commit()
    first = next_seed(read_ledger(path), mode)
    begin, pool = first, make_pool(jobs, run_seed)
    while begin < first + seeds:
        size = min(max(BATCH_SEEDS, _BATCH_ROUNDS * pool.capacity * pool.is_remote), first + seeds - begin)
        spec = RunSpec(seed=0, mode=mode, duration_us=duration_us, draws_cluster=True, workload_kind=workload_kind)
        config = CampaignConfig(spec, begin, size, jobs, store)
        campaign = run_campaign(config, progress, make_pool=make_pool)
        if campaign.journal is not None:
            journal.delete(campaign.journal.path)  # a soak resumes from its log
        campaign.can_resume, begin = False, begin + size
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
        commit,
        config.spec.mode,
        config.first,
        campaign.done,
        {verdict: campaign.count(verdict) for verdict in ("valid", "invalid", "unknown")},
        [outcome.seed for outcome in campaign.all_outcomes() if outcome.verdict != "valid"],
        campaign.digest,
        dict(campaign.expected_losses),
        config.spec.duration_us,
        config.spec.workload_kind,
    )


def _append(path: Path, batch: SeedRange) -> None:
    """Append a line. First remove an incomplete last line, or add a missing newline."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a+b") as file:
            file.seek(0)
            before, _, last = file.read().rpartition(b"\n")
            if last and _is_torn(last.decode("utf-8-sig", "replace"), follows_a_line=bool(before)):
                file.truncate(file.tell() - len(last))
            elif last:
                file.write(b"\n")
            file.write(json.dumps(asdict(batch)).encode() + b"\n")
    except OSError as error:
        raise StoreError(f"{path}: the soak log cannot be written: {error.strerror or error}") from None


def current_commit() -> str:
    """Return Fencepost's commit, with a + if there are uncommitted changes. Outside a checkout, return the version."""
    here = Path(__file__).resolve().parent
    top = _git(here, "rev-parse", "--show-toplevel")
    # An installed package may lie inside the user's own repository.
    if top is None or Path(top).resolve() != here.parents[1]:
        return __version__
    return _git(here, "describe", "--always", "--abbrev=12", "--dirty=+") or __version__


def _git(folder: Path, *arguments: str) -> str | None:
    """Run git in a folder and return its output, or None if it fails."""
    try:
        result = subprocess.run(["git", "-C", str(folder), *arguments], capture_output=True, text=True, check=True)
    except (OSError, subprocess.CalledProcessError):
        return None
    return result.stdout.strip()


def totals(batches: list[SeedRange]) -> dict[tuple[str, str, int], Total]:
    """Return the totals by (mode, commit, duration), in the order of the log."""
    sums: dict[tuple[str, str, int], Total] = {}
    for batch in batches:
        total = sums.setdefault((batch.mode, batch.commit, batch.duration_us), Total())
        for counts, more in ((total.verdicts, batch.verdicts), (total.excused, batch.excused or {})):
            for name, count in more.items():
                counts[name] = counts.get(name, 0) + count
        if batch.excused is None:
            total.unnoted += batch.seeds
    return sums
