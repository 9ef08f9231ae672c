"""The totals of a campaign, in words that need no glossary and in numbers that add up.

lost       8 records, 3 commits: the last in-sync replica lost unsynced data
by design  22 findings: 21 about that loss, 1 because a fault kept a node down
faults     97 crashes, 58 pauses, 131 partitions, 40 delays, 149 others
"""

from collections import Counter
from collections.abc import Mapping, Sequence

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.plugin_claims import WAIVED
from fencepost.checkers.policy.causes import LOST_WITH_LOG, SLOW, reason_words
from fencepost.harness.runtime.text.words import joined
from fencepost.histories.fault_families import FAMILIES, family_of
from fencepost.histories.text.plurals import count

_OTHER, _TIME = "other", "time"
_NOUNS = {ClaimKind.ACKNOWLEDGED_RECORDS: "record", ClaimKind.COMMITTED_OFFSETS: "commit"}


def fault_lines(injected: Mapping[str, int]) -> list[str]:
    """Return a line that counts the injected crashes, pauses, partitions and delays, or none without faults."""
    families: Counter[str] = Counter()
    for kind, number in injected.items():
        families[family_of(kind) or _OTHER] += number
    words = [count(families[name], name) for name in (*FAMILIES, _OTHER) if families[name]]
    return [", ".join(words)] if words else []


def hit_lines(by_kind: Mapping[str, Mapping[str, int]]) -> list[str]:
    """Return a line for each kind of fault, with how often it hit a node in each role."""
    return [
        f"{kind} hit: {', '.join(f'{role} {count(number, _TIME)}' for role, number in by_role.items())}"
        for kind, by_role in by_kind.items()
    ]


def loss_lines(claims: Sequence[Claim]) -> list[str]:
    """Return a line for each reason for which records or commits were lost by Kafka's design."""
    return [f"{', '.join(amounts)}: {reason_words(reason)}" for reason, amounts in losses_by_reason(claims).items()]


def by_design_lines(claims: Sequence[Claim]) -> list[str]:
    """Return a line for each reason for which data was lost, or another guarantee broken, by Kafka's design."""
    lost, broken = losses_by_reason(claims), dict[str, list[Claim]]()
    for claim in claims:
        if claim.kind == ClaimKind.RECOVERY:
            continue
        for reason in claim.by_design:
            # The headline names waived rules, and a loss has a line of its own.
            if reason not in (*lost, WAIVED) and not (lost and reason == LOST_WITH_LOG.name):
                broken.setdefault(reason, []).append(claim)
    return [*loss_lines(claims), *(f"{_titles(some)}: {reason_words(reason)}" for reason, some in broken.items())]


def _titles(claims: Sequence[Claim]) -> str:
    """Name the claims. An internal log can lose entries, such as a transaction's state, without a record or commit."""
    others = [claim for claim in claims if not claim.is_of_committed_data]
    return joined([claim.title for claim in others or claims])


def slow_lines(claims: Sequence[Claim]) -> list[str]:
    """Return one line about the rules whose limits were missed by a cluster that was only slow, or no line."""
    rules = {rule: None for claim in claims for rule, checks in claim.rules.items() if checks.tolerated[SLOW.name]}
    return [f"{joined(list(rules))} held only with more time or attempts"] if rules else []


def loss_words(claims: Sequence[Claim]) -> str:
    """Return what the first line of a valid result adds for the cluster's losses by design, or nothing."""
    of_cluster = [claim for claim in claims if not claim.subject]
    if amounts := [count(claim.losses.total(), _NOUNS[claim.kind]) for claim in of_cluster if claim.losses]:
        return f"; {joined(amounts)} lost by design"
    return "; an anomaly occurred by design" if by_design_lines(of_cluster) else ""


def losses_by_reason(claims: Sequence[Claim]) -> dict[str, list[str]]:
    """Return the name of each reason for a loss by design -> what was lost, such as ["8 records", "3 commits"]."""
    lost: dict[str, list[str]] = {}
    for claim in claims:
        for reason, number in claim.losses.most_common():
            lost.setdefault(reason, []).append(count(number, _NOUNS[claim.kind]))
    return lost


def tolerated_lines(findings: Mapping[str, int], claims: Sequence[Claim]) -> list[str]:
    """Return one line about the findings that are no violations, or no line. findings: their number by reason."""
    of_losses = {reason for claim in claims for reason in claim.losses}
    by_words: Counter[str] = Counter()
    for reason, number in findings.items():
        is_of_loss = reason in of_losses or (reason == LOST_WITH_LOG.name and bool(of_losses))
        by_words["about that loss" if is_of_loss else f"because {reason_words(reason)}"] += number
    total = count(by_words.total(), "finding")
    if len(by_words) <= 1:
        return [f"{total} {words}" for words in by_words]
    return [f"{total}: {', '.join(f'{number:,} {words}' for words, number in by_words.most_common())}"]
