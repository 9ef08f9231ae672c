"""Generates `rules.md` from the registry of rules and from the policy."""

from importlib import import_module

from docs.generate.markdown import body, page
from fencepost.checkers.core.rule import ENSEMBLE, KAFKA_MODES, KRAFT, MIGRATION, WITH_QUORUM, WITH_ZOOKEEPER, ZK, Rule
from fencepost.checkers.kafka.checker import Target
from fencepost.checkers.policy.causes import REASONS
from fencepost.checkers.policy.policy import STEPS
from fencepost.checkers.suite.registry import CHECKERS, RULES

_MODES = {
    KAFKA_MODES: "", WITH_QUORUM: "KRaft", WITH_ZOOKEEPER: "ZK", (KRAFT,): "KRaft, not migration",
    (ZK,): "ZK, not migration", (MIGRATION,): "", (ENSEMBLE,): "real ZooKeeper only"}


def render() -> str:
    """The page about the rules."""
    subjects: dict[str, list[Rule]] = {}
    for rule in RULES:
        checkers = [checker for checker in CHECKERS if rule in checker.rules]
        first = next((checker for checker in checkers if Target.SIMULATION in checker.targets), checkers[0])
        subjects.setdefault(first.__module__.rpartition(".")[0], []).append(rule)
    index, sections, names = [], [], []
    for package, rules in subjects.items():
        docstring = import_module(package).__doc__ or ""
        title = docstring.partition("\n")[0].rstrip(".")
        sections += [f"## {title}", body(docstring)]
        links = []
        for rule in rules:
            # Markdown renderers number the second heading of the same name.
            links.append(f"[{rule.name}](#{rule.name.lower()}{'-1' if rule.name in names else ''})")
            names.append(rule.name)
            sections += [f"### {rule.name}", f"{rule.statement} ({_remarks(rule)})"]
        index.append(f"- **{title}:** {', '.join(links)}")
    return page(
        "Rules",
        "A violation is reported under its rule's name. Three names are used twice: for the metadata quorum and for "
        "partitions. The parentheses after each rule give its source and its scope:",
        "- *TLA+* is Kafka's TLA+ specifications, *manual* its documentation, *guide* ZooKeeper's Programmer's Guide.\n"
        "- A rule is checked in every simulated mode unless it is marked *KRaft* or *ZK*. Both include migrations.\n"
        "- *real*: it is also checked on real Kafka.\n"
        "- *local*: it must hold even after a [catastrophic fault](schedules.md#beyond-what-is-promised).",
        "## Index",
        "\n".join(index), *sections, "## Expected losses",
        "A finding is a violation unless these steps, in this order, decide otherwise:",
        "\n".join(f"{number}. {step.__doc__}" for number, step in enumerate(STEPS, 1)),
        "The known reasons are these. Kafka accepts those with \\* by design.",
        "\n".join(
            f"- `{reason.name}`{'*' if reason.is_by_design else ''}: {reason.description}" for reason in REASONS))


def _remarks(rule: Rule) -> str:
    targets = {target for checker in CHECKERS if rule in checker.rules for target in checker.targets}
    real = "" if Target.REAL_KAFKA not in targets else "real" if Target.SIMULATION in targets else "real only"
    return "; ".join(filter(None, (rule.source, _MODES[rule.modes], real, "" if rule.assumes else "local")))
