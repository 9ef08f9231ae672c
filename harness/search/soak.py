"""A soak: a campaign that can be stopped and resumed. A log (the ledger) records which seeds ran on which commit.

The log has one JSON line for each batch of seeds, with the fields `commit`, `mode`, `first`, `seeds`, `verdicts`,
`failing` (the seeds that were not valid), `excused` (the number of losses by design by reason), `digest` and
`duration_us` (how long faults are injected; 30 s if absent). This is format 1. A later format will have a `format`
field, and unknown fields are ignored.

Without --seed, a soak continues after the highest seed of its mode in the log, so it tries new seeds. A batch that was
interrupted, or whose line is incomplete, is run again.
"""

import json
import subprocess
from collections import Counter
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

from fencepost import __version__
from fencepost.checkers.core.verdict import VERDICTS
from fencepost.harness.runtime.pool import MakePool, Pool
from fencepost.harness.search import journal
from fencepost.harness.search.campaign import CampaignListener, run_campaign
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.spec.as_released import exact_release
from fencepost.harness.spec.plugins.plugin import changed_words
from fencepost.harness.spec.run_spec import DEFAULT_DURATION_US, real_releases
from fencepost.histories.errors import InputError, StoreError
from fencepost.histories.modes import MODES, Mode
from fencepost.histories.text.durations import duration
from fencepost.histories.text.plurals import count
from fencepost.histories.values import TEXT, WHOLE_NUMBERS, FieldReader, each_value, one_of, or_null, whole

#: The version of the log's format.
FORMAT = 1
#: The number of seeds in a line of the log, which is the most that an interruption can lose.
BATCH_SEEDS = 100
_LINE_START = '{"commit": "'
#: Lower seeds are used by other campaigns, the tests and the manual.
FIRST_SEED = 100_000


@dataclass(frozen=True, slots=True)
class SeedRange:
    """A batch of consecutive seeds with their verdicts: one line of a soak's log.

    excused: None in old lines that lack the field.
    """

    commit: str
    mode: Mode
    first: int
    seeds: int
    verdicts: dict[str, int] = field(default_factory=dict)
    failing: list[int] = field(default_factory=list)
    digest: str = ""
    excused: dict[str, int] | None = None
    duration_us: int = DEFAULT_DURATION_US
    #: As in `--workload`; empty if each seed chose.
    workload: str = ""
    #: The release whose flaws were switched on; empty for the repaired model.
    as_released: str = ""
    #: The files and digests of the plugins, and their changes; empty without any.
    plugins: str = ""
    #: The release of whole Kafka; empty for the model.
    real_kafka: str = ""


@dataclass(frozen=True, slots=True)
class Ledger:
    """The contents of a soak's log: which seeds have run on which commit.

    torn: the file and line number of an incomplete last line, or None.
    """

    batches: list[SeedRange]
    torn: str | None = None


@dataclass(slots=True)
class Total:
    """The totals for one mode, commit, duration and model: seeds by verdict, and losses by design by reason.

    unnoted: the number of seeds whose losses by design the log does not record.
    """

    mode: Mode
    commit: str
    duration_us: int
    verdicts: Counter[str] = field(default_factory=lambda: Counter(dict.fromkeys(VERDICTS, 0)))
    excused: Counter[str] = field(default_factory=Counter)
    unnoted: int = 0
    as_released: str = ""
    plugins: str = ""
    real_kafka: str = ""

    def to_data(self) -> dict[str, Any]:
        """Return the object that `--json` prints."""
        key = {"mode": self.mode, "commit": self.commit, "duration_us": self.duration_us}
        key |= {"as_released": self.as_released} if self.as_released else {}
        key |= {"plugins": self.plugins} if self.plugins else {}
        key |= {"real_kafka": self.real_kafka} if self.real_kafka else {}
        return {**key, **self.verdicts, "excused": dict(self.excused), "unnoted": self.unnoted}

    def words(self) -> str:
        """Return the totals as one line."""
        counts = {**self.verdicts, "losses by design": self.excused.total()}
        shown = "   ".join(f"{name} {number}" for name, number in counts.items())
        reasons = ", ".join(f"{number} x {reason}" for reason, number in sorted(self.excused.items()))
        unrecorded = f"not recorded for {count(self.unnoted, 'seed')}" if self.unnoted else ""
        notes = "; ".join(filter(None, (reasons, unrecorded)))
        key = f"{self.mode:<6} {self.commit:<14} {duration(self.duration_us):<6}"
        key += f" Kafka {self.as_released} as released:" if self.as_released else ""
        key += f" whole Kafka {self.real_kafka}:" if self.real_kafka else ""
        key += f" with {self.plugins}:" if self.plugins else ""
        return f"{key} {count(self.verdicts.total(), 'seed')}   {shown}" + (f" ({notes})" if notes else "")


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
    except ValueError, TypeError, AttributeError:
        raise InputError(f"{where}: this is not a line of a soak log; move the file away to start a new one") from None
    if written != FORMAT:
        raise InputError(f"{where}: format {written!r:.60} cannot be read; this Fencepost reads format {FORMAT}")
    fields = FieldReader(asdict(batch), where, "a line")
    for name, value_type in _TYPES.items():
        fields.take(name, value_type)
    return batch


_COUNTS = each_value(whole(0), "an object of whole numbers")
_TYPES = {
    **dict.fromkeys(("commit", "digest", "as_released", "plugins", "workload", "real_kafka"), TEXT),
    **dict.fromkeys(("first", "seeds", "duration_us"), whole(0)),
    "mode": one_of(*MODES),
    "verdicts": _COUNTS,
    "failing": WHOLE_NUMBERS,
    "excused": or_null(_COUNTS),
}


def next_seed(ledger: Ledger, mode: Mode, first: int | None = None, seeds: int = 1) -> int:
    """Return the seed after the highest that was run in that mode.

    first: return this seed instead, or the next one from which the log lacks all `seeds` seeds.
    """
    batches = sorted((batch.first, batch.first + batch.seeds) for batch in ledger.batches if batch.mode == mode)
    if first is None:
        return max((end for _, end in batches), default=FIRST_SEED)
    for begin, end in batches:
        first = end if begin < first + seeds and first < end else first
    return first


def soak(
    path: Path, config: CampaignConfig, progress: CampaignListener, make_pool: MakePool = Pool
) -> tuple[Campaign, SeedRange | None]:
    """Run the campaign, and append a line to the log for each batch of seeds as soon as it is complete.

    It ends early on Ctrl-C, or if the log cannot be written (see the campaign's `unstored`). The second result is then
    the seeds that were run and are not in the log; the next soak runs them again.
    """
    commit, batch, unwritten = current_commit(), Campaign(config), list[str]()

    def log(outcome: SeedOutcome) -> None:
        nonlocal batch
        batch.add(outcome)
        is_last = outcome.seed == config.first + config.seeds - 1
        if batch.done == BATCH_SEEDS or is_last:
            try:
                _append(path, _batch_of(batch, commit))
                batch = Campaign(replace(config, first=outcome.seed + 1))
            except StoreError as error:
                unwritten.append(str(error))
                if not is_last:
                    raise

    campaign = run_campaign(config, progress, make_pool=make_pool, counted=log)
    if campaign.journal is not None:
        journal.delete(campaign.journal.path)  # a soak resumes from its log
    campaign.can_resume, campaign.unwritten = False, [*campaign.unwritten, *unwritten]
    unlogged = Campaign(
        batch.config, (outcome for outcome in campaign.all_outcomes() if outcome.seed >= batch.config.first)
    )
    return campaign, _batch_of(unlogged, commit) if unlogged.done else None


def _batch_of(campaign: Campaign, commit: str) -> SeedRange:
    config = campaign.config
    return SeedRange(
        commit=commit,
        mode=config.spec.mode,
        first=config.first,
        seeds=campaign.done,
        verdicts={verdict: campaign.count(verdict) for verdict in VERDICTS},
        failing=[outcome.seed for outcome in campaign.all_outcomes() if outcome.verdict != "valid"],
        digest=campaign.digest,
        excused=dict(campaign.losses_by_design),
        duration_us=config.spec.duration_us,
        workload=config.spec.workload_kind,
        as_released="" if config.spec.flaws is None else exact_release(config.spec),
        plugins=", ".join(f"{plugin.file} {plugin.digest}" for plugin in config.plugins)
        + changed_words(config.plugins),
        real_kafka=next(iter(real_releases(config.spec)), ""),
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
    except OSError, subprocess.CalledProcessError:
        return None
    return result.stdout.strip()


def totals(batches: list[SeedRange]) -> list[Total]:
    """Return the totals of each mode, commit, duration and model, in the order of the log."""
    sums: dict[tuple[object, ...], Total] = {}
    for batch in batches:
        key = batch.mode, batch.commit, batch.duration_us
        tested = Total(*key, as_released=batch.as_released, plugins=batch.plugins, real_kafka=batch.real_kafka)
        total = sums.setdefault((*key, batch.as_released, batch.plugins, batch.real_kafka), tested)
        total.verdicts.update(batch.verdicts)
        total.excused.update(batch.excused or {})
        total.unnoted += batch.seeds if batch.excused is None else 0
    return list(sums.values())
