"""What one run has shown of a client library. A campaign keeps it for each run, and its journal has `to_data`."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, Self

from fencepost.checkers.kafka.client_library.checker import ClientLibrary
from fencepost.checkers.kafka.client_library.facts import ClientFacts
from fencepost.checkers.kafka.client_library.giving_up import error_kind
from fencepost.checkers.kafka.client_library.rules import GUARANTEES
from fencepost.checkers.policy.causes import DELAYED_END
from fencepost.harness.tools.applications.client.waste import Waste
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.histories.vocabulary import DriverError


class LibraryName(NamedTuple):
    """A library's name and version, and the features that it lacks."""

    name: str
    version: str
    unsupported: Sequence[str]


class FatalError(NamedTuple):
    """An error after which a client of this role has stopped working."""

    role: str
    message: str

    @property
    def kind(self) -> tuple[str, str]:
        """What errors that differ only in their details have in common."""
        return self.role, error_kind(self.message)


@dataclass(frozen=True, slots=True)
class LibraryRun:
    """The guarantees that one run has checked or seen violated, and what else is worth reporting.

    roles: the role of each instance of the driver.
    documented: the injected error that the library documents as fatal, if any.
    violated: the names of the broken rules.
    compared: by rule, the number of reports that could have broken it.
    not_applicable: by rule, why the run cannot test it.
    waste: the worst request storm or busy loop of each role and request.
    has_flaw: a known flaw of Kafka has caused damage.
    uncalled: the library's methods that the driver has not called; None if an earlier release did not store them.
    """

    library: LibraryName
    roles: Sequence[str]
    documented: str | None
    violated: Sequence[str]
    compared: Mapping[str, int]
    not_applicable: Mapping[str, str]
    fatal_errors: Sequence[FatalError]
    waste: Sequence[Waste]
    has_flaw: bool
    uncalled: Sequence[str] | None

    @classmethod
    def of(cls, result: ApplicationResult, waste: Sequence[Waste], uncalled: Sequence[str]) -> Self:
        """Return what a checked run of a driver has shown."""
        facts = ClientFacts.of(result.run.header)
        checked = next(checked for checked in result.run.results if checked.checker == ClientLibrary.name)
        errors = (event for event in result.events if isinstance(event, DriverError) and event.is_fatal)
        fatal = (FatalError(facts.roles[event.instance], event.message) for event in errors)
        by_size = sorted(waste, key=lambda episode: episode.rate * episode.duration_us)
        return cls(
            library=LibraryName(facts.library, facts.version, list(facts.unsupported)),
            roles=list(facts.roles),
            documented=facts.documented_error,
            violated=list(checked.counts),
            compared=checked.compared,
            not_applicable={rule.name: why for rule in GUARANTEES if (why := facts.why_not_applicable(rule))},
            fatal_errors=list({error.kind: error for error in fatal}.values()),
            waste=list({(episode.role, episode.request): episode for episode in by_size}.values()),
            has_flaw=any(loss.reason == DELAYED_END.name for loss in result.report.losses_by_design),
            uncalled=uncalled,
        )

    def to_data(self) -> dict[str, Any]:
        """Return the fields of a run in `--json` and in the journal."""
        return {name: getattr(self, name) for name in self.__slots__} | {
            "library": self.library._asdict(),
            "fatal_errors": [error._asdict() for error in self.fatal_errors],
            "waste": [episode._asdict() for episode in self.waste],
        }

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self | None:
        """The inverse of `to_data`. Returns None for a run that has shown nothing, such as one whose worker died."""
        if "library" not in data:
            return None
        return cls(
            library=LibraryName(**data["library"]),
            roles=data.get("roles", ()),
            documented=data.get("documented"),
            violated=data["violated"],
            compared=data["compared"],
            not_applicable=data["not_applicable"],
            fatal_errors=[FatalError(**error) for error in data.get("fatal_errors", ())],
            waste=[Waste(**episode) for episode in data.get("waste", ())],
            has_flaw=bool(data.get("has_flaw")),
            uncalled=data.get("uncalled"),
        )
