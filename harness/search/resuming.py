"""`--resume`: takes over the outcomes that an interrupted campaign has left in its journal."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import takewhile
from pathlib import Path

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.search.journal import UNCONFIRMED, Journal, delete, read_journal
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import TIME_IS_UP, UNLIMITED, Campaign
from fencepost.harness.search.summary import options


class Resumption:
    """Opens a campaign's journal, and has the earlier outcomes of the cases that need not run again.

    named: the outcomes of named cases that were not yet taken. Their order may differ from one command to the next.
    unconfirmed: the failures that were seen but not confirmed. Their cases run again, and cannot simply pass then.
    """

    def __init__(self, campaign: Campaign, resume: bool) -> None:
        self._campaign = campaign
        self._paths = paths = _open_journal(campaign, resume)
        store_policy = campaign.config.store_policy
        self.named: dict[str, SeedOutcome] = {}
        self.unconfirmed: dict[str | None, SeedOutcome] = {}
        for path in paths:
            # Seeds come last, and may be millions.
            for outcome in takewhile(lambda outcome: outcome.case, read_journal(path)):
                if _is_complete(outcome) and (outcome.verdict != "unknown" or store_policy.sets_aside(outcome)):
                    self.named[outcome.name] = outcome
                elif UNCONFIRMED in outcome.extra:
                    self.unconfirmed[outcome.name] = outcome
        seeds = (outcome for path in paths[:1] for outcome in read_journal(path) if outcome.case is None)
        self._seeds: Iterator[SeedOutcome] = seeds

    def take(self, name: str | None, number: int) -> SeedOutcome | None:
        """Return the outcome that the interrupted campaign had for a case, or None if the case must run.

        name: None for a seed. Ask for seeds in ascending order. Once the journal ends, all later ones give None too.
        """
        if name is not None:
            return replace(self.named.pop(name), seed=number) if name in self.named else None
        outcome = next(self._seeds, None)
        if outcome is not None and outcome.seed == number:
            return outcome if _is_complete(outcome) else None
        self._seeds = iter(())
        return None

    def has_failed_seed(self) -> bool:
        """Return whether one of the earlier seeds is invalid."""
        return any(
            not outcome.case and outcome.verdict == "invalid"
            for path in self._paths[:1]
            for outcome in read_journal(path)
        )

    def close(self) -> None:
        """Note whether the ended campaign can be resumed, and delete the journals that are no longer needed."""
        campaign, config, journal = self._campaign, self._campaign.config, self._campaign.journal
        if journal is None:
            return
        has_end = config.seeds != UNLIMITED or config.subject.untested(campaign.done) is not None
        has_dead_worker = any(kind == GapKind.WORKER_DIED for kind, _ in campaign.reasons)
        is_unfinished = campaign.interrupted or (campaign.stopped == TIME_IS_UP and has_end) or has_dead_worker
        # After an edit of the program, the outcomes are partly those of other code than the journal names.
        if not is_unfinished or config.subject.has_changed():
            delete(*journal.earlier(), journal.path)
        elif journal.error is None:
            campaign.can_resume = bool(campaign.done)
            if not self.named and not self.unconfirmed and next(self._seeds, None) is None:
                delete(*self._paths)  # the new journal has all of their outcomes


def _open_journal(campaign: Campaign, resume: bool) -> list[Path]:
    """Give the campaign its journal. Return the earlier journals to resume from, the longest first."""
    config = campaign.config
    # A search that only measures how soon a known bug is found needs no journal.
    if not config.subject.about.has_journal or config.search_only:
        return []
    # Without seeds, the options that end a campaign early do not change any outcome.
    key = options(config) if config.seeds else {"subject": config.subject.identity(), "keep": config.keep}
    key |= {"accepted": list(config.accepted)} if config.accepted else {}
    campaign.journal = Journal(config.store, f"campaign-{config.name}", key)
    if resume:
        return campaign.journal.earlier()
    if not config.subject.about.is_exact:  # an older pass must not replace a failure when this campaign is resumed
        delete(*campaign.journal.earlier())
    return []


def _is_complete(outcome: SeedOutcome) -> bool:
    is_missing = outcome.run_directory is not None and not Path(outcome.run_directory).is_dir()
    return not is_missing and not any(gap.kind == GapKind.WORKER_DIED for gap in outcome.gaps)
