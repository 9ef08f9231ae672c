"""Adapts runs on real servers to the general campaign runner.

A campaign runs many seeds and combines their verdicts. Its subject tells it how to perform one run, and how long that
can take. Here each seed is a job for a child process, which starts or contacts the servers.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from hashlib import sha256

from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID
from fencepost.harness.results.runs.program_files import digest_of
from fencepost.harness.runtime.pool import ending_cleanly
from fencepost.harness.search.cases import Case, StorePolicy, SystemInfo
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import CampaignConfig, SystemUnderTest
from fencepost.harness.tools.real_time.campaign.one_run import RealJob, perform
from fencepost.histories.modes import HistoryMode


@dataclass
class RealSubject(SystemUnderTest):
    """What the general campaign runner needs to test real servers.

    job: the run of any seed.
    setup: a text with all that describes the servers and their clients. It may have secrets.
    class_paths: those of the servers that Fencepost starts.
    """

    job: RealJob
    setup: str
    mode: HistoryMode
    class_paths: Sequence[str]

    @property
    def about(self) -> SystemInfo:
        request = self.job.request
        draw_from = request.selection if request.faults is None else None
        return SystemInfo("real-kafka", self.mode, (), draw_from, overtime_s=self.job.limit_s)

    def identity(self) -> str:
        """Return a hash that tells this campaign from others when one is resumed."""
        return sha256(repr((self.setup, self.job.request, digest_of(self.class_paths))).encode()).hexdigest()[:8]

    def why_unknown(self) -> str | None:
        return None if self.job.has_own_servers else "the brokers are those of your cluster"

    def advice(self, kinds: Sequence[str]) -> str:
        """Say what to do about these kinds of fault, which were asked for and never happened."""
        return "try more --runs or a longer --duration (--verbose says why faults were skipped)"

    def job_of(self, seed: int) -> RealJob:
        """Return the run of a seed, which is not stored."""
        return self.job._replace(request=self.job.request._replace(seed=seed))

    def case_of(self, config: CampaignConfig, seed: int) -> Case:
        return Case(None, partial(_run, self.job_of(seed)))


def _run(job: RealJob, store_policy: StorePolicy) -> SeedOutcome:
    stored = (INVALID, UNKNOWN, VALID) if store_policy.keeps_all else (INVALID, UNKNOWN)
    with ending_cleanly():
        return perform(job._replace(stored_verdicts=stored))
