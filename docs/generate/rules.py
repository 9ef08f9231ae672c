"""Generates `rules.md` from the registry of rules, the checkers' docstrings and the policy."""

from importlib import import_module
from inspect import isfunction
from pathlib import Path

from docs.generate.markdown import body, page
from docs.generate.rule_notes import Note, all_notes
from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.rule import (
    ENSEMBLE,
    KAFKA_MODES,
    KRAFT,
    MECHANISM,
    MIGRATION,
    WITH_QUORUM,
    WITH_ZOOKEEPER,
    ZK,
    Rule,
)
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.refusals.allowed import FACTS, WITHOUT_FAULT, Refusal
from fencepost.checkers.kafka.refusals.checker import FALSE_REFUSAL
from fencepost.checkers.policy.causes import REASONS, WAIVERS
from fencepost.checkers.policy.policy import STEPS
from fencepost.checkers.state import exemptions
from fencepost.checkers.suite.registry import CHECKERS, PARTIAL_RULES, RULES
from fencepost.histories.vocabulary import OPERATIONS, KafkaOperation

_MODES = {
    KAFKA_MODES: "",
    WITH_QUORUM: "KRaft",
    WITH_ZOOKEEPER: "ZK",
    (KRAFT,): "KRaft-only",
    (ZK,): "ZK-only",
    (MIGRATION,): "",
    (ENSEMBLE,): "ensemble",
    (*KAFKA_MODES, ENSEMBLE): "also ensemble",
}
#: A note of up to this many characters is repeated for each of its rules.
_REPEATED = 330
_TOLERANCES = Path(__file__).with_name("tolerances.txt")


def render() -> str:
    """The page about the rules."""
    subjects: dict[str, list[Rule]] = {}
    for rule in RULES:
        subjects.setdefault(_package(rule), []).append(rule)
    notes = all_notes()
    sections = [part for package, rules in subjects.items() for part in _section(package, rules, notes)]
    return page(
        "Rules",
        "A violation has the name of its rule. Below each rule are examples of violations, and its exemptions. "
        "Three names apply to both the metadata quorum and partitions. "
        "Parentheses give a rule's source (unless Kafka's manual) and scope:",
        "- *TLA+* is Kafka's TLA+ specifications, and *guide* is ZooKeeper's Programmer's Guide.\n"
        "- A rule is checked in every simulated mode unless it is marked *KRaft* or *ZK*. Both include migrations; "
        "*KRaft-only* and *ZK-only* do not.\n"
        "- *real*: it is also checked on real Kafka. *virtual*: on real Kafka in "
        "[virtual time](real-servers.md#evidence). *in part*: whole Kafka lacks the evidence for some of its "
        "clauses. *ensemble*: it is checked only on real ZooKeeper.\n"
        "- *local*: it must hold even after a [catastrophic fault](schedules.md#beyond-what-is-promised).\n"
        "- *mechanism*: it describes how today's Kafka works. Every other rule, also one of yours, is a "
        "[guarantee](../results/verdicts.md#guarantees-and-mechanisms).",
        "## The rules of each claim",
        "A line of a valid result is a [claim](output.md#claims), and is violated "
        "if one of these rules is. [The four invariants](../results/invariants.md) has their statements. "
        "The rules of applications and client libraries count for the pipeline or role that they check.",
        "\n".join(f"- **{kind.words}**: {', '.join(names)}" for kind in ClaimKind if (names := _rules_of(kind))),
        *sections,
        "## Exemptions",
        "A breach that one of these covers is counted as not checked. Each concerns one object, and has an end:",
        "\n".join(
            "- " + " ".join((function.__doc__ or "").split())
            for name, function in vars(exemptions).items()
            if isfunction(function) and function.__module__ == exemptions.__name__ and not name.startswith("_")
        ),
        "## Losses by design",
        "A finding is a violation unless these steps, in order, decide otherwise:",
        "\n".join(f"{number}. {step.__doc__}" for number, step in enumerate(STEPS, 1)),
        "Each reason covers [only what it concerns](#what-follows-from-a-loss-or-a-missing-node),"
        " and a check that it prevents is counted as not checked. "
        "The known reasons are these. Kafka accepts those with \\* by design.",
        "\n".join(f"- `{reason.name}`{'*' if reason.is_by_design else ''}: {reason.description}" for reason in REASONS),
        "These reasons only waive a [claim](output.md#claims) or a part of it:",
        "\n".join(f"- `{reason.name}`: {reason.description}" for reason in WAIVERS),
        "### What follows from a loss or a missing node",
        _TOLERANCES.read_text(encoding="utf-8").rstrip(),
    )


def _rules_of(kind: ClaimKind) -> list[str]:
    """Return the names of the rules that settle or refute a guarantee."""
    names = (
        rule.name
        for checker in CHECKERS
        for rule in checker.rules
        if checker.other_claims.get(rule, checker.claim) == kind or kind in rule.refutes
    )
    return list(dict.fromkeys(names)) if kind.is_guarantee else []


def _package(rule: Rule) -> str:
    """Return the package under whose title the rule is listed."""
    checkers = [checker for checker in CHECKERS if rule in checker.rules]
    checkers.sort(key=lambda checker: checker.rules != (rule,))  # a checker of only this rule comes first
    first = next((checker for checker in checkers if HistorySource.SIMULATION in checker.targets), checkers[0])
    return first.__module__.rpartition(".")[0]


def _section(package: str, rules: list[Rule], notes: list[Note]) -> list[str]:
    """Return the paragraphs of one subject. A remark that all its rules share is given once."""
    docstring = import_module(package).__doc__ or ""
    title = docstring.partition("\n")[0].rstrip(".")
    shared = [remark for remark in _remarks(rules[0]) if all(remark in _remarks(rule) for rule in rules)]
    shared = shared if len(rules) > 2 else []
    introduction, *limits = body(docstring).split("\n\n")
    parts = [f"## {title}", introduction, f"For all these rules: {'; '.join(shared)}." if shared else ""]
    for rule in rules:
        own = "; ".join(remark for remark in _remarks(rule) if remark not in shared)
        parts.append(f"**{rule.name}**: {rule.statement}" + (f" ({own})" if own else ""))
        parts.append("\n".join(_item(note, rule) for note in notes if rule in note.rules))
        if rule is FALSE_REFUSAL:
            parts += [
                "These errors state a fact. A request may fail with one only if that can be true:",
                _refusals(FACTS),
            ]
            parts += ["Any other error needs a fault on a needed node, or one of these:", _refusals(WITHOUT_FAULT)]
    return [part for part in (*parts, *(f"*In this section:* {limit}" for limit in limits)) if part]


def _refusals(refusals: tuple[Refusal, ...]) -> str:
    """Return a list of the errors that NoFalseRefusal allows, each with its operations and its condition."""
    items = []
    for errors, applies, operations in refusals:
        names = [f"`{f}`" for f, kind in OPERATIONS.items() if issubclass(kind, operations)]
        only = "" if operations is KafkaOperation else f" for {', '.join(names)}"
        text = applies.__doc__ if applies else "Not checked, because other rules check their conditions"
        condition = " ".join((text or "").split())
        items.append(f"- {condition} ({', '.join(errors)}{only})")
    return "\n".join(items)


def _item(note: Note, rule: Rule) -> str:
    """A long note about several rules is printed only for the first."""
    if rule is not note.rules[0] and (note.items or len(note.text) > _REPEATED):
        return f"- The exemptions and limits of {note.rules[0].name} apply here too."
    return "\n".join([f"- {note.text}", *(f"    - {item}" for item in note.items)])


def _remarks(rule: Rule) -> list[str]:
    targets = {target for checker in CHECKERS if rule in checker.rules for target in checker.targets}
    real = (
        ""
        if HistorySource.REAL_KAFKA not in targets
        else "real"
        if HistorySource.SIMULATION in targets
        else "real only"
    )
    if not real and any(rule in checker.rules_on_whole_kafka() for checker in CHECKERS):
        real = "virtual"
    if real in ("real", "virtual") and rule.name in PARTIAL_RULES:
        real += ", in part"
    source = "" if rule.source == "manual" else rule.source
    local, mechanism = "" if rule.assumes else "local", "mechanism" if rule.kind is MECHANISM else ""
    return [remark for remark in (source, _MODES[rule.modes], real, local, mechanism) if remark]
