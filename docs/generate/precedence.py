"""Generates `which-value-applies.md` from the rules of precedence."""

from docs.generate.markdown import module_texts, names_in_code, page, table
from fencepost.model.configuration.cluster.precedence import OF_CONTROLLERS, RULES, Rule

_PACKAGE = "fencepost.model.configuration.cluster"
_ALWAYS = Rule((), ())


def render() -> str:
    rows = [(names_in_code(rule.names), _when(rule), ", ".join(one.value for one in rule.holders)) for rule in RULES]
    return page(
        "Which value applies",
        module_texts(_PACKAGE, "precedence"),
        table(("Setting", "When", "Whose value"), rows),
        f"Of the other settings, controllers read those that begin with {names_in_code(OF_CONTROLLERS)}. "
        "Brokers read the rest.",
        "## What Fencepost uses",
        module_texts(_PACKAGE, "applied"),
    )


def _when(rule: Rule) -> str:
    conditions = (
        {"zk": "ZooKeeper", "kraft": "KRaft", None: ""}[rule.mode],
        rule.creation and f"created {rule.creation.value}",
        rule.has_elr is not None and f"{'with' if rule.has_elr else 'without'} eligible leader replicas",
        rule.since != _ALWAYS.since and "from {}.{}".format(*rule.since),
        rule.before != _ALWAYS.before and "before {}.{}".format(*rule.before),
    )
    return ", ".join(filter(None, conditions)) or "always"
