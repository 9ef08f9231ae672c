"""Whether clients were served at all.

A run in which no request succeeded shows no mistake of the cluster, but does not show that it works either. So the
verdict is `unknown`, and says what clients were answered.

Example: the file of the cluster's configuration names a super user that no client is, and every request ends with
TOPIC_AUTHORIZATION_FAILED. Operations of a kind of which none succeeded are told in the notes.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import BaseChecker, Target, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.vocabulary import ENSEMBLE_OPERATIONS, OPERATIONS


class ServedClients(BaseChecker):
    """Counts what clients tried and what succeeded."""

    name = "evidence"
    targets = (Target.SIMULATION, Target.REAL_KAFKA, Target.REAL_ZOOKEEPER)
    views = (View.WHOLE,)
    consumes = frozenset({**OPERATIONS, **ENSEMBLE_OPERATIONS})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._tried: dict[str, int] = {}
        self._done: dict[str, int] = {}
        #: kind -> error -> how often
        self._errors: dict[str, dict[str, int]] = {}

    def feed(self, event: Event) -> None:
        if event.process is None:
            return
        if event.type == INVOKE:
            self._tried[event.f] = self._tried.get(event.f, 0) + 1
        elif event.type == OK:
            self._done[event.f] = self._done.get(event.f, 0) + 1
        else:
            errors = self._errors.setdefault(event.f, {})
            errors[event.error or "no answer"] = errors.get(event.error or "no answer", 0) + 1

    def finish(self) -> Result:
        """`unknown` if all was in vain; nothing is said of a history without clients."""
        if not self._tried:
            self.notes.append("no client did anything")
            return self.not_applicable()
        for f, tried in self._tried.items():
            if f not in self._done:
                errors = self._errors.get(f, {})
                most = max(errors, key=lambda error: errors[error], default="no answer")
                self.notes.append(f"none of {tried} {f} succeeded, so nothing is known of what they do; most ended "
                                  f"with {most}")
        if not self._done:
            self.gaps += self.notes
        return super().finish()
