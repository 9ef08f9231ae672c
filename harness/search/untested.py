"""What had no chance in a campaign, so that its verdict says nothing about it."""

from typing import NamedTuple

from fencepost.checkers.core.claims import checks_by_rule
from fencepost.checkers.kafka.application.checker import Application
from fencepost.checkers.kafka.checker import Target
from fencepost.checkers.kafka.client_library.checker import ClientLibrary
from fencepost.checkers.suite.registry import CHECKERS
from fencepost.harness.search.results import Campaign
from fencepost.harness.simulation.features import kinds_of_features
from fencepost.harness.text.words import joined
from fencepost.histories.plurals import count
from fencepost.nemesis.generators.selection import ALL, selected_kinds

_OF_PROGRAMS = (Application, ClientLibrary)


class Untested(NamedTuple):
    """The names of what was not tested.

    fencing_checks: those of the model that refused nothing, in any run or branch.
    faults: the kinds that no seed's own run injected.
    rules: those of the mode that no seed's own run had a case for.
    """

    fencing_checks: list[str]
    faults: list[str]
    rules: list[str]

    def words(self) -> str:
        """Return "2 fencing checks and 1 rule"; empty if everything was tested."""
        nouns = ("fencing check", "fault", "rule")
        return joined([count(len(names), noun) for names, noun in zip(self, nouns, strict=True) if names])


def possible_faults(campaign: Campaign) -> tuple[str, ...]:
    """Return the kinds that `--faults` stands for. `all` includes the opt-in kinds, also if no seed can have them."""
    spec = campaign.config.spec
    opt_in = kinds_of_features(spec.mode) if ALL in spec.draw_from.split(",") else ()
    return tuple(dict.fromkeys((*selected_kinds(spec.draw_from, spec.mode), *opt_in)))


def untested(campaign: Campaign) -> Untested:
    """Return what a campaign on the model has not tested."""
    checkers = [one for one in CHECKERS if Target.SIMULATION in one.targets and one not in _OF_PROGRAMS]
    rules = {rule.name for checker in checkers for rule in checker.rules if campaign.config.spec.mode in rule.modes}
    checks = checks_by_rule(campaign.conclusion().claims)
    return Untested(
        sorted(name for name, refusals in campaign.refusals.items() if not refusals),
        [kind for kind in possible_faults(campaign) if kind not in campaign.coverage.faults],
        sorted(rules - {rule for rule, made in checks.items() if made.compared or made.violated}),
    )
