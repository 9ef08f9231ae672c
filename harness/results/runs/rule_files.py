"""Collects the user's rules from plugins and from a test, and refuses a name that is taken."""

from collections.abc import Iterable

from fencepost.checkers.suite.registry import RULES
from fencepost.harness.simulation.plugins.plugin import Plugin
from fencepost.histories.errors import InputError
from fencepost.histories.user_rule import UserRule


def rules_of(plugins: Iterable[Plugin], where: str, others: Iterable[UserRule] = ()) -> tuple[UserRule, ...]:
    """Return the rules of these plugins, and the others. Raises InputError for a name that two rules have.

    where: the option or the argument that names them.
    """
    rules: dict[str, UserRule] = {}
    for rule in (*(rule for plugin in plugins for rule in plugin.rules), *others):
        if any(rule.name == built_in.name for built_in in RULES):
            raise InputError(f"{where}: {rule.file}: Fencepost has a rule {rule.name} too; rename yours")
        if rules.setdefault(rule.name, rule).code != rule.code:
            raise InputError(f"{where}: {rule.file}: two rules have the name {rule.name}; rename one")
    return tuple(rules.values())
