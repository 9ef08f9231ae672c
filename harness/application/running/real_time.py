"""One run of an application in real time: its setup, its processes and its input, on a cluster of its own."""

from collections.abc import Callable

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.application.cluster.live_cluster import WATCH_S, LiveCluster
from fencepost.harness.application.cluster.watch import ProgressWatch, Status
from fencepost.harness.application.processes.instances import Command
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.application.running.feed import Feeder
from fencepost.harness.application.running.plan import FEED_US, Plan, Run
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.histories.durations import duration


def perform(plan: Plan, run: Run, watch: ProgressListener) -> ApplicationResult:
    """Run the application once, and check it. Raises InputError."""
    with plan.new_cluster(run, watch) as cluster:
        watch.begin("starting")
        try:
            if set_up(plan, run, cluster, watch):
                cluster.inject(*run.faults)
                _run_application(plan, run, cluster, watch)
            cluster.stop(watch)
        except KeyboardInterrupt:
            if run.is_quiet:
                raise
            cluster.course.gaps.append(Gap(GapKind.UNFINISHED, "interrupted before the command had ended"))
            cluster.course.is_interrupted = True
    return cluster.result(watch)


def set_up(plan: Plan, run: Run, cluster: LiveCluster, watch: ProgressListener) -> bool:
    """Run the setup, if there is one. Return whether it has succeeded."""
    if plan.setup is not None:
        run_setup(plan.setup, plan.timeout_us, run, cluster, watch)
    cluster.end_setup()
    return not cluster.course.failures


def run_setup(setup: Command, timeout_us: int, run: Run, cluster: LiveCluster, watch: ProgressListener) -> None:
    """Run a command once, and note in the cluster's course if it fails."""
    watch.begin("running --setup")
    supervisor = cluster.new_supervisor(_shown(setup, run, watch), 1)
    try:
        supervisor.start()
        if not supervisor.wait(timeout_us / 1_000_000):
            supervisor.failures.append(f"the command had not ended after {duration(timeout_us)}; raise --timeout")
    finally:
        supervisor.close()
    if supervisor.failures:
        cluster.note_failures(f"--setup: {failure}" for failure in supervisor.failures)
        cluster.course.output = supervisor.output


def _shown(command: Command, run: Run, watch: ProgressListener) -> Command:
    return command._replace(output=None) if run.is_quiet else command._replace(guard=watch.paused)


def _run_application(plan: Plan, run: Run, cluster: LiveCluster, watch: ProgressListener) -> None:
    cluster.course.must_catch_up, cluster.course.committing = plan.until_caught_up, list(run.committing)
    cluster.course.is_service = plan.duration_us is not None or bool(plan.feeds)
    cluster.course.fed = list(dict.fromkeys(feed.topic for feed in plan.feeds))
    watch.begin("running")
    progress = ProgressWatch(cluster.server, cluster.course)
    supervisor = cluster.supervise(_shown(plan.command, run, watch))

    def wait(is_done: Callable[[Status], bool], limit_us: int) -> bool:
        """Return whether the run is over within the time."""
        deadline = cluster.server.monotonic_s() + limit_us / 1_000_000
        while (left_s := deadline - cluster.server.monotonic_s()) > 0:
            if supervisor.wait(min(WATCH_S, left_s)) or cluster.server.error is not None:
                return True
            status = progress.status()
            watch.at(0, status.words)
            if status.is_stalled or is_done(status):
                return True
        return False

    if plan.feeds:
        feed_us = plan.duration_us or FEED_US
        with Feeder(cluster.server, plan.feeds, feed_us) as feeder:
            is_over = wait(lambda _: feeder.is_done, feed_us + plan.timeout_us)
            if supervisor.has_ended and not (feeder.is_done or supervisor.failures):
                why = "the command ended while --feed was still writing; it must run until it is stopped"
                cluster.course.gaps.append(Gap(GapKind.UNFINISHED, why))
        cluster.note_failures(filter(None, [feeder.failure]))
        is_over = is_over and (feeder.failure is not None or wait(lambda status: status.is_caught_up, plan.timeout_us))
    else:
        is_over = wait(lambda status: plan.until_caught_up and status.is_caught_up, plan.duration_us or plan.timeout_us)
        if plan.duration_us is not None and not is_over:
            # Faults that a seed has chosen may come late, and the application gets its time to recover from them.
            is_over = not cluster.course.is_seeded or wait(lambda status: status.has_recovered, plan.timeout_us)
    if not is_over:
        late = duration(plan.timeout_us)
        supervisor.failures.append(
            f"the command had not caught up after {late}; raise --timeout"
            if plan.until_caught_up or plan.feeds or plan.duration_us
            else f"the command had not ended after {late}; give a service --until-caught-up or a --duration, "
            "or raise --timeout"
        )
