"""Collects the user's rules from plugins and from a test, and refuses a name that is taken."""

from collections.abc import Iterable, Sequence

from fencepost.checkers.core.plugin_claims import can_be_waived
from fencepost.checkers.suite.registry import CHECKERS, RULES
from fencepost.harness.results.analysis.baseline.measures import COMPARISON_RULES
from fencepost.harness.spec.plugins.plugin import Plugin, waived_rules
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import nearest
from fencepost.histories.user_rule import UserRule


def rules_of(plugins: Sequence[Plugin], where: str, others: Iterable[UserRule] = ()) -> tuple[UserRule, ...]:
    """Return the user's rules: those that the plugins define, followed by `others`.

    where: the option or the argument that gave them, for error messages.
    Raises InputError if two rules have the same name, or if a plugin's change switches off a rule that must stay on.
    """
    _check_waivers(plugins, where)
    rules: dict[str, UserRule] = {}
    for rule in (*(rule for plugin in plugins for rule in plugin.rules), *others):
        if any(rule.name == built_in.name for built_in in RULES):
            raise InputError(f"{where}: {rule.file}: Fencepost has a rule {rule.name} too; rename yours")
        if rules.setdefault(rule.name, rule).code != rule.code:
            raise InputError(f"{where}: {rule.file}: two rules have the name {rule.name}; rename one")
    return tuple(rules.values())


def _check_waivers(plugins: Sequence[Plugin], where: str) -> None:
    for name in waived_rules(plugins):
        waivable = [
            rule.name
            for checker in CHECKERS
            for rule in checker.rules
            if can_be_waived(rule, checker.other_claims.get(rule, checker.claim))
        ]
        waivable += COMPARISON_RULES
        if name not in waivable:
            advice = "".join(f"; did you mean {similar}?" for similar in nearest(name, waivable)[:1])
            limit = "only a mechanism, or a rule of timing or recovery, can be waived"
            raise InputError(f"{where}: waives {name!r:.60}: {limit}{advice}")
