"""How many cases of a sweep run at once if the user has not said so. A case that sleeps needs no CPU."""

import math

from fencepost.harness.application.deployment.run_records import LiveClusterRecord
from fencepost.harness.application.processes.footprint import Footprint
from fencepost.harness.application.running.plan import ApplicationPlan
from fencepost.harness.application.running.sharing import why_shared
from fencepost.harness.runtime.concurrency_limit import ConcurrencyLimit, available_bytes, cpu_quota
from fencepost.harness.runtime.pool import available_cpus
from fencepost.harness.runtime.text.plain import remark

#: A case may have a second instance, and the machine has other work.
_MEMORY_SHARE = 0.4
#: A case sleeps more than the run without faults, which also loads Fencepost. `ConcurrencyLimit` measures its use.
_CASE_CPU_SHARE = 0.5
_LEAST_CPUS_FOR_CASE = 1 / 16


def measured_jobs(
    plan: ApplicationPlan, run_record: LiveClusterRecord, footprint: Footprint | None
) -> tuple[int, ConcurrencyLimit | None]:
    """Return how many cases may run at once, and the check that admits each. If only one may, print why.

    run_record, footprint: those of the run without faults.
    """
    if footprint is None:
        return _one_job("only Linux shows what runs would share")
    if why := why_shared(run_record, footprint):
        return _one_job(why)
    by_memory = int(_MEMORY_SHARE * available_bytes() / footprint.memory_bytes)
    if by_memory < 2:
        return _one_job(f"a run takes {footprint.memory_bytes >> 20:,} MiB of memory")
    cpus = min(available_cpus(), cpu_quota())
    by_cpu = math.ceil(cpus / max(_LEAST_CPUS_FOR_CASE, _CASE_CPU_SHARE * min(1, footprint.cpus)))
    return min(by_memory, by_cpu), ConcurrencyLimit(least=1 if plan.minds_load else math.ceil(cpus))


def _one_job(why: str) -> tuple[int, None]:
    remark(f"one case at a time, unless you give --jobs: {why}")
    return 1, None
