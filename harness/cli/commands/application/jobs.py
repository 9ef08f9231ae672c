"""How many runs of an application go on at once. A sweep measures that, because a case that sleeps needs no CPU."""

import math
from collections.abc import Mapping
from pathlib import Path

from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.runtime.concurrency_limit import ConcurrencyLimit, available_bytes, cpu_quota
from fencepost.harness.runtime.pool import available_cpus
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.processes.footprint import Footprint
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.harness.tools.applications.running.sharing import why_shared
from fencepost.histories.errors import InputError

#: A case may have a second instance, and the machine has other work.
_MEMORY_SHARE = 0.4
#: A case sleeps more than the run without faults, which also loads Fencepost. `ConcurrencyLimit` measures its use.
_CASE_CPU_SHARE = 0.5
_LEAST_CPUS_FOR_CASE = 1 / 16


def wanted_jobs(plan: ApplicationPlan, options: ApplicationOptions) -> int:
    """Return the value of --jobs, or its default: all CPUs in virtual time, where runs are exact, and otherwise 1."""
    return options.jobs or (available_cpus() if plan.is_exact else 1)


def possible_jobs(plan: ApplicationPlan, options: ApplicationOptions, files: Mapping[str, int]) -> int:
    """Return how many runs can go on at once, and warn of files that they share. Raises InputError.

    files: the result of `changed_at` before the run without faults.
    """
    jobs = options.jobs
    if (file := plan.time.shared_file()) is not None and (jobs > 1 or options.dask):
        why = f"the application writes to {file}; for several runs at once, keep its files in FENCEPOST_RUN_DIR"
        if options.dask:
            raise InputError(f"--dask: {why}")
        remark(f"one run at a time, because {why}")
        return 1
    if jobs > 1 and (shared := [name for name, time_ns in changed_at().items() if files.get(name) != time_ns]):
        remark(f"--jobs {jobs}: {shared[0]} changed during the run; runs must keep their files in FENCEPOST_RUN_DIR")
    return jobs


def check_jobs(plan: ApplicationPlan, options: ApplicationOptions) -> None:
    """Raise InputError if several runs cannot go on at once."""
    if options.jobs > 1 and plan.deployment.cluster.port:
        raise InputError("--port: several runs at once cannot listen on the same ports; use --jobs 1")


def changed_at() -> dict[str, int]:
    """Return when each file of the working directory was changed, except for what looks like a log."""
    times = {}
    try:
        for path in Path().iterdir():
            if path.is_file() and path.suffix not in (".log", ".out", ".txt", ".json", ".xml"):
                times[path.name] = path.stat().st_mtime_ns
    except OSError:
        pass  # it is only a warning
    return times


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
