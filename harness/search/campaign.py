"""The loop of a campaign: it runs the cases of one system under test in parallel, and counts their outcomes.

Every command that performs many runs uses this loop. `Dispatcher` says which case a free worker gets, and what becomes
of its outcome.
"""

import time
from collections.abc import Callable
from dataclasses import replace

from fencepost.harness.results.runs.store import check_store
from fencepost.harness.runtime.pool import MakePool, Pool
from fencepost.harness.search.dispatcher import Dispatcher
from fencepost.harness.search.ordering import OrderedOutcomes
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.resuming import Resumption
from fencepost.harness.search.summary import store_campaign
from fencepost.harness.search.suspects import Suspects
from fencepost.harness.search.time_limit import TimeLimit
from fencepost.harness.search.worker import run_case
from fencepost.histories.errors import FencepostError, StoreError

type CampaignListener = Callable[[Campaign], None]


def run_campaign(
    config: CampaignConfig,
    progress: CampaignListener,
    *,
    make_pool: MakePool = Pool,
    resume: bool = False,
    counted: Callable[[SeedOutcome], None] = lambda _: None,
    on_round: CampaignListener = lambda _: None,
    confirms_alone: bool = False,
) -> Campaign:
    """Run a campaign, and call `progress` after every case.

    The campaign ends early, with its results so far, on Ctrl-C, at the time limit, or on an error after the first
    result.
    resume: begin with the results of an interrupted run of this campaign, if there is one.
    counted: gets each outcome in the order of the cases, up to the first that is missing.
    on_round: is called when a round begins.
    confirms_alone: a case that fails while others run in parallel may only have suffered from their load. If this is
        set, it counts only once a failure with the same cause has occurred with nothing else running.
    Raises StoreError if the store is not writable at the start, and InputError if the spec cannot be run. A later
    failure to store a file is only noted in `unstored`.
    """
    check_store(config.store)
    pool = make_pool(config.jobs, run_case)
    campaign = Campaign(replace(config, is_remote=pool.is_remote))
    campaign.started = time.monotonic()
    resumption = Resumption(campaign, resume)
    time_limit = TimeLimit(campaign)
    suspects = Suspects(campaign, confirms_alone)
    outcomes = OrderedOutcomes(campaign, counted)
    dispatcher = Dispatcher(campaign, resumption, time_limit, suspects, outcomes)
    try:
        for result in pool.run(dispatcher.tasks(on_round), time_limit.deadline_s):
            dispatcher.receive(result)
            campaign.deaths = pool.deaths
            campaign.workers = pool.workers if pool.is_remote else None
            progress(campaign)
            if outcomes.is_complete:
                break
        else:
            dispatcher.require_all_ended(pool)
    except KeyboardInterrupt:
        campaign.interrupted, campaign.stopped = True, "interrupted"
    except FencepostError as error:
        if not campaign.done and not campaign.waiting:
            raise
        campaign.interrupted, campaign.stopped, campaign.error = True, str(error), error
    finally:
        pool.end()
    outcomes.count_remaining(suspects.left())
    campaign.ended = time.monotonic()
    resumption.close()
    _store_summary(campaign)
    return campaign


def _store_summary(campaign: Campaign) -> None:
    if campaign.journal is not None and campaign.done and campaign.config.subject.about.has_summary:
        try:
            campaign.summary = store_campaign(campaign)
        except StoreError as error:
            campaign.unwritten.append(str(error))
