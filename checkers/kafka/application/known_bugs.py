"""Attributes a finding to a known bug of a client library, whose signs the harness has seen in the requests.

The harness writes its suspects into the history's header. A finding, a `Damage`, is then blamed on the bug only if
its rule, its groups or topics and its partitions all fit, and the history does not blame someone else.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.checkers.kafka.guarantees.damage import Blame, Damage, Party


class Suspect(NamedTuple):
    """A known bug of a client library whose symptoms show in a run's requests.

    name: the id that `--accept` takes.
    symptom, workaround: for the message.
    rules: those that it can break.
    subjects: the groups and topics that it has affected.
    partitions: if there are any, it explains no stall of another partition.
    needs_proof: it explains only a finding for which the history itself shows that a library is at fault.
    """

    name: str
    library: str
    symptom: str
    workaround: str
    rules: Sequence[str]
    subjects: Sequence[str] = ()
    partitions: Sequence[str] = ()
    needs_proof: bool = False

    def explains(self, rule: Rule, damage: Damage, subjects: Iterable[str]) -> bool:
        """Return whether this client bug fully explains a finding about these groups or topics."""
        parties = [Party.LIBRARY] if self.needs_proof else [Party.LIBRARY, Party.APPLICATION_OR_LIBRARY]
        return (
            rule.name in self.rules
            and damage.blame.party in parties
            and not set(self.subjects).isdisjoint(subjects)
            and (not self.partitions or set(self.partitions).issuperset(damage.stalled))
        )

    @property
    def set_aside(self) -> str:
        """The reason for UNKNOWN that replaces a violation if `--accept` names this bug."""
        return f"not counted because of --accept {self.name}: {self.library} {self.symptom}"

    @property
    def blame(self) -> Blame:
        """The sentences that name this client bug and its workaround."""
        return Party.LIBRARY.blamed(
            f"this is a known bug of {self.library}, which {self.symptom}",
            f"{self.workaround}, or set such runs aside with --accept {self.name}",
        )


def bug_behind(app_header: ApplicationHeader, rule: Rule, damage: Damage, subjects: Sequence[str]) -> Suspect | None:
    """Return the known client bug that explains a finding about these groups or topics, or None."""
    suspects = (Suspect(*fields) for fields in app_header.suspects)
    return next((suspect for suspect in suspects if suspect.explains(rule, damage, subjects)), None)
