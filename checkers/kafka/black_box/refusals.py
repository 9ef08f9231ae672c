"""Finds requests that a real cluster refuses because of ACLs or settings. Such a refusal is not a violation.

A run needs to create topics, write, read and commit offsets. If one of these operations is refused every time, the
verdict is UNKNOWN, and the reason names the missing right. Example: every commit of group billing fails with
GROUP_AUTHORIZATION_FAILED. Other operations, such as those on ACLs, are optional.
"""

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header

LOGIN_REFUSED = "SASL_AUTHENTICATION_FAILED"
#: Errors that follow from the settings of the cluster or client, even if the cluster is healthy.
_BY_SETTINGS = frozenset(
    {
        "POLICY_VIOLATION",
        "UNSUPPORTED_VERSION",
        "UNSUPPORTED_COMPRESSION_TYPE",
        "MESSAGE_TOO_LARGE",
        "INVALID_RECORD",
        "RECORD_LIST_TOO_LARGE",
        "INVALID_SESSION_TIMEOUT",
        "SECURITY_DISABLED",
        "TOPIC_DELETION_DISABLED",
        "INVALID_TRANSACTION_TIMEOUT",
        "UNSUPPORTED_ASSIGNOR",
    }
)
#: An operation that a run needs -> the ACL operations that permit it (Kafka's manual, "Operations and Resources on
#: Protocols").
_RIGHTS = {
    "create-topic": "Create on the topic",
    "produce": "Write on the topic",
    "final-read": "Read on the topic",
    "describe-config": "DescribeConfigs on the topic",
    "final-offsets": "Describe on the group and its topics",
    "alter-group-config": "AlterConfigs on the group",
    "init-transactions": "Write on the transactional id",
    "txn": "Write on the topics, or Read on the group",
    **dict.fromkeys(("subscribe", "poll", "commit-offsets", "share-poll"), "Read on the group and its topics"),
}


def is_denied(error: str | None) -> bool:
    """Return whether the error means that the user lacks a right or cannot log in."""
    return error is not None and (error.endswith("AUTHORIZATION_FAILED") or error == LOGIN_REFUSED)


def is_refusal(error: str | None) -> bool:
    """Return whether the error follows from rights or settings, so that a retry cannot succeed."""
    return is_denied(error) or error in _BY_SETTINGS


class Refusals(BaseChecker):
    """Finds the operations that a run needs and that were refused each time."""

    name = "refusals"
    targets = (HistorySource.REAL_KAFKA,)
    consumes = frozenset(_RIGHTS)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: (operation, key) -> the error of its last refusal, or None once it has succeeded
        self._refused: dict[tuple[str, str], str | None] = {}

    def feed(self, event: Event) -> None:
        if event.type == INVOKE:
            return
        if is_denied(event.error) and self.header.principals and self.state.timeline.all(ev.CreateAcl):
            return  # The run's own ACLs may deny it, which `specification.access` checks.
        about = event.f, (event.group if isinstance(event, ev.Poll) else event.key) or ""
        if event.type == OK:
            self._refused[about] = None
        elif is_refusal(event.error) and self._refused.get(about, "") is not None:
            self._refused[about] = event.error

    def finish(self) -> Result:
        """Record one gap for each kind of operation and error."""
        first: dict[tuple[str, str], str] = {}
        for (f, key), error in self._refused.items():
            if error is not None:
                first.setdefault((f, error), key)
        for (f, error), key in first.items():
            why = f"the user lacks the right {_RIGHTS[f]}" if is_denied(error) else "the settings do not allow it"
            if error == LOGIN_REFUSED:
                why = "the login was refused"
            self.gap(f"{f} of {key} was refused with {error}: {why}")
        return super().finish()
