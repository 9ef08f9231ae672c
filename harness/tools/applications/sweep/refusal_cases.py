"""The cases of a sweep in which a write, a commit or a call keeps failing while something else happens."""

from collections.abc import Iterator
from dataclasses import replace

from fencepost.harness.tools.applications.sweep import scripts
from fencepost.harness.tools.applications.sweep.cases import Area, Likelihood, Row, SweepCase, in_manual
from fencepost.harness.tools.applications.sweep.requests import Request
from fencepost.harness.tools.applications.sweep.target import BEYOND_US, KILL, StepFault, SweptService
from fencepost.histories.text.durations import rough_duration
from fencepost.nemesis.core.events import FAULT_BEGAN, SENDING
from fencepost.nemesis.core.faults import Fault, Trigger, triggered
from fencepost.nemesis.kinds.protocol import Fail


@in_manual(
    "blocked:NAME",
    "An output topic or a dependency refuses the service for long, with a retriable error. While that lasts, "
    "all instances get SIGKILL (`kill`) or SIGTERM (`stop`). In `last-input` the feed ends instead, so that no "
    "later record makes up for an unfinished retry.",
)
def ends_during(swept: SweptService, output: str, refusal: StepFault, occurrence: int = 1) -> Iterator[SweepCase]:
    """Yield the cases that kill or stop a service while its output is refused, which loses what waits in memory.

    A client that retries without a limit hides an early commit from each of these faults alone. A third case ends
    the input instead.
    """
    if not swept.keeps_position:
        return
    yield from _fails_last(swept, output, refusal, occurrence)
    hosts, name = swept.hosts(), "refusal"
    length_us = swept.long_us + swept.service.command.grace_us + BEYOND_US
    refused = replace(refusal.aimed(hosts, occurrence), name=name, duration_us=length_us)
    when = Trigger(FAULT_BEGAN, after=name, delay_us=swept.long_us)
    kills = [replace(KILL, target=f"node {host}", at_point=when) for host in hosts]
    stops = [triggered(swept.stop([host], f"node {host}"), when) for host in hosts]
    for column, verb, ends in (("kill", "is killed", kills), ("stop", "gets SIGTERM", stops)):
        yield SweepCase(
            row=Row(swept.name, f"blocked:{output}"),
            column=column,
            what=f"it {verb} after {output} has been unavailable for {rough_duration(swept.long_us)}",
            area=refusal.area,
            run=swept.run_at_work([refused, *ends]),
            likelihood=Likelihood.HIGH,
            is_slow=True,
        )


def _fails_last(swept: SweptService, output: str, refusal: StepFault, occurrence: int) -> Iterator[SweepCase]:
    """Yield the case in which a topic or dependency refuses the service's writes for long, and no input follows."""
    if swept.deployment.fed and not swept.deployment.endpoints:
        yield SweepCase(
            row=Row(swept.name, f"blocked:{output}"),
            column="last-input",
            what=f"{refusal.what}, and no more input comes",
            area=refusal.area,
            run=swept.run(scripts.at_the_end([refusal.aimed(swept.hosts(), occurrence)])),
            is_slow=True,
            can_provoke=False,
        )


def blocked_output(swept: SweptService, request: Request, write: StepFault) -> Iterator[SweepCase]:
    """Yield the cases that kill or stop a service while the topic of this request refuses its writes."""
    return ends_during(swept, request.subject, write)


@in_manual(
    "revoke:GROUP",
    "`commit-fails`: a rebalance of a classic group begins during the feed, "
    "and each commit gets UNKNOWN_MEMBER_ID until "
    "the service rejoins, at most for its rebalance timeout. That includes the one in the handler for revoked "
    "partitions, unless the assignor is cooperative. The case is not reached if no commit comes in that time.",
)
def commit_at_revoke(swept: SweptService, request: Request, commit: StepFault) -> Iterator[SweepCase]:
    """Yield the case in which commits fail from the start of a classic group's rebalance until the service rejoins.

    The aim is the commit in the service's handler for revoked partitions. All commits in that period fail, because a
    single error might hit an ordinary commit before or after the handler instead.
    """
    instances, hosts = swept.deployment.numbers_of(swept.name), swept.hosts()
    sent = (
        tally.last for sender, tally in swept.watched.record.processes.requests.items() if sender.instance in instances
    )
    if not (swept.deployment.feeds and any(frame.api.title == "Heartbeat" for frame in sent)):
        return
    error = replace(
        commit.fault, request="Heartbeat", error="REBALANCE_IN_PROGRESS", name="rebalance", times=1, delay_us=0
    )
    rebalance = commit._replace(fault=error, point=f"{SENDING}:Heartbeat:{request.subject}")
    refused = replace(
        commit.fault,
        error="UNKNOWN_MEMBER_ID",  # until it rejoins, its generation is right for as long as it is a member
        duration_us=swept.rejoin_us,
        at_point=Trigger(FAULT_BEGAN, after="rebalance"),
        until=Trigger(f"{SENDING}:JoinGroup:{request.subject}", peers=tuple(hosts)),
    )
    yield SweepCase(
        row=Row(swept.name, f"revoke:{request.subject}"),
        column="commit-fails",
        what=f"a rebalance begins, and {request.name} gets {refused.error} until it rejoins",
        area=Area.REBALANCE,
        run=swept.run_at_work([rebalance.aimed(hosts), refused]),
        can_provoke=False,
    )


@in_manual(
    "output:TOPIC",
    "`too-large`: each batch with one certain record always gets MESSAGE_TOO_LARGE. For the records of such "
    "a batch any output is right, or none. An exit with an error ends the run, which passes with a note. "
    "Retrying for ever fails.",
)
def refused_record(swept: SweptService, request: Request, write: StepFault) -> Iterator[SweepCase]:
    """Yield the case in which the brokers refuse one record for ever, as too large.

    That record is rightly missing, so the output is not compared with a run without faults.
    """
    error = Fault(Fail.name, duration="24h", request=request.title, error="MESSAGE_TOO_LARGE", sticky=True)
    fault = replace(error, peers=swept.hosts(), subject=request.subject)
    yield SweepCase(
        row=Row(swept.name, f"output:{request.subject}"),
        column="too-large",
        what=f"{request.subject} always refuses one record, with MESSAGE_TOO_LARGE",
        area=Area.TOO_LARGE,
        run=swept.run_at_work([write._replace(fault=fault).aimed(swept.hosts())])._replace(baseline=None),
        can_provoke=False,  # any exit would pass
    )
