"""Removes a run's topics, groups and ACLs from an existing cluster, by their names.

After a test on the user's own cluster, nothing must stay behind. All names of a run begin with its unique prefix. Each
round lists what is left and deletes it. The rounds end when nothing is left, when the time is over, or when only
refusals remain: errors that no retry can cure, such as a missing right.
"""

import contextlib
import time
from collections.abc import Callable, Iterable

from kafka import KafkaAdminClient
from kafka import errors as library
from kafka.admin import (
    ACLFilter,
    ACLOperation,
    ACLPermissionType,
    ACLResourcePatternType,
    ResourcePatternFilter,
    ResourceType,
)

from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.harness.engines.servers.clients.workload import ALL_TOPICS, all_groups
from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.failures import FAILURES, name_of
from fencepost.harness.runtime.deadlines import within
from fencepost.histories.event import FAIL, INVOKE, Event
from fencepost.model.protocol import errors

#: The time limit of the cleanup. A cluster that has just had faults may be slow.
CLEANUP_LIMIT_S = 60
_PAUSE_S = 0.5
_PENDING = "the deletion did not take effect in time"
#: These errors mean that the cluster has no ACLs.
_WITHOUT_ACLS = (errors.SECURITY_DISABLED, errors.UNSUPPORTED_VERSION)

#: A description of each leftover -> why it is still there.
type Left = dict[str, str]
type Removal = Callable[[KafkaAdminClient, str], Left]


def may_have_acls(events: Iterable[Event]) -> bool:
    """Return whether the history has a creation of an ACL that was not definitely refused."""
    types = [event.type for event in events if event.f == "create-acl"]
    return types.count(INVOKE) > types.count(FAIL)


def clean_up(connector: Connector, prefix: str, acls: bool) -> list[str]:
    """Remove everything whose name has the prefix, within `CLEANUP_LIMIT_S`. Return lines that list the leftovers.

    acls: whether the run may have created ACLs. They go last, because they may permit the other deletions.
    """
    removals: dict[str, Removal] = {"topics": _remove_topics, "groups": _remove_groups}
    if acls:
        removals["ACLs"] = _remove_acls
    left = {kind: {f"{kind} of {prefix}*": "no broker answers"} for kind in removals}
    until_s = time.monotonic() + CLEANUP_LIMIT_S

    def remove() -> None:
        while time.monotonic() < until_s:
            kinds = [kind for kind in removals if not all(map(is_refusal, left[kind].values()))]
            if not kinds:
                return
            with contextlib.suppress(*FAILURES), contextlib.closing(connector.administrator()) as client:
                for kind in kinds:
                    try:
                        left[kind] = removals[kind](client, prefix)
                    except FAILURES as failure:
                        left[kind] = dict.fromkeys(left[kind], name_of(failure))
            if any(left.values()):
                time.sleep(_PAUSE_S)

    with contextlib.suppress(TimeoutError):
        within(CLEANUP_LIMIT_S, remove)
    by_reason: dict[str, list[str]] = {}
    for names in left.values():
        for name, why in names.items():
            by_reason.setdefault(why, []).append(name)
    return [f"not removed from the cluster ({why}): {', '.join(names)}" for why, names in by_reason.items()]


def _remove_topics(client: KafkaAdminClient, prefix: str) -> Left:
    def ours() -> list[str]:
        return sorted(topic for topic in client.list_topics() if topic.startswith(prefix))

    topics = ours()
    if not topics:
        return {}
    answers = client.delete_topics(topics, raise_errors=False)["topics"]
    why = {topic["name"]: name_of(library.for_code(topic["error_code"])) for topic in answers if topic["error_code"]}
    return {f"topic {topic}": why.get(topic, _PENDING) for topic in ours()}


def _remove_groups(client: KafkaAdminClient, prefix: str) -> Left:
    def ours() -> list[str]:
        return sorted({group["group_id"] for group in client.list_groups()}.intersection(all_groups(prefix)))

    groups = ours()
    if not groups:
        return {}
    # The library returns the names of its exception classes.
    why = {
        group: name_of(getattr(library, answer))
        for group, answer in client.delete_groups(groups).items()
        if answer != "OK"
    }
    return {f"group {group}": why.get(group, _PENDING) for group in ours()}


def _remove_acls(client: KafkaAdminClient, prefix: str) -> Left:
    """Delete the ACLs. The library drops their individual errors, so a resource is clean only if none matched."""
    names = [(ResourceType.TOPIC, prefix + topic) for topic in ALL_TOPICS]
    names += [(ResourceType.GROUP, group) for group in all_groups(prefix)]
    try:
        answers = client.delete_acls(
            [
                ACLFilter(
                    None,
                    None,
                    ACLOperation.ANY,
                    ACLPermissionType.ANY,
                    ResourcePatternFilter(kind, name, ACLResourcePatternType.LITERAL),
                )
                for kind, name in names
            ]
        )
    except library.UnsupportedVersionError:
        return {}
    return {
        f"ACLs of {kind.name.lower()} {name}": name_of(error) if error.errno else _PENDING
        for (kind, name), (_, matched, error) in zip(names, answers, strict=True)
        if (matched or error.errno) and name_of(error) not in _WITHOUT_ACLS
    }
