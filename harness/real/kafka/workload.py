"""What the clients of a real cluster do: the simulated clients' workload, with more load, and an end that insists.

Simulated time shows rare meetings with few operations; real time needs more of them. So every client writes, and reads
in its group, between the operations that are drawn.
"""

import itertools
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from fencepost.harness.simulation.timing import Phases
from fencepost.harness.simulation.workload import (
    EXTRA_TOPICS,
    GROUPS,
    LATE_TOPIC,
    PARTITIONS,
    TOPICS,
    Operations,
    late_writes,
    membership,
)
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.kinds import KINDS

#: Every topic that a run may create.
ALL_TOPICS = (*TOPICS, *EXTRA_TOPICS, LATE_TOPIC, "impossible")
#: Of so many operations of the load, one is a poll and the next a commit.
_A_POLL_IN = 8
_ADMINISTRATION = (
    "create-topic", "delete-topic", "alter-config", "create-acl", "delete-acl", "elect-leader", "reassign")
#: An operation does not begin any more that is so late: one of the load, and one that was drawn.
_LATE_US, _BEHIND_US = 500_000, 5_000_000


def prepared(workload: Operations, clients: int, times: Phases) -> Operations:
    """The drawn operations as real clients do them.

    A produce sends one record, for its offset tells where one lies. What shows in the end that the cluster serves
    everybody, and what it holds, is asked again until it is answered (`insist`). Everything else is left out by a
    client that has fallen behind. Last of all, settings and topics are read back.
    """
    late = late_writes(TOPICS, clients, times)
    done: Operations = []
    for operation in workload:
        one = {**operation, "count": 1} if operation["f"] == "produce" else dict(operation)
        if operation in late or _closes(operation, times):
            one["insist"] = True
        elif operation["at_us"] < times.final_us and not operation.get("retry"):
            one["latest_us"] = operation["at_us"] + _BEHIND_US
        done.append(one)
    reads: Operations = [{"f": "describe-topics"}, *({"f": "describe-config", "key": topic} for topic in TOPICS)]
    return done + [{"at_us": times.final_us + 1, "client": place % clients, "insist": True, **read}
                   for place, read in enumerate(reads)]


def left_to_operators(workload: Operations, faults: Iterable[Mapping[str, Any]], times: Phases) -> Operations:
    """The operations; none administrates while faults strike if a written schedule says what operators do then."""
    if not any(fault.get("asked") and KINDS[fault["kind"]].plane == "administration" for fault in faults):
        return workload
    return [operation for operation in workload if not times.faults_us <= operation["at_us"] < times.heal_us or not (
        operation["f"] in _ADMINISTRATION or operation.get("topic") in EXTRA_TOPICS)]


def _closes(operation: Mapping[str, Any], times: Phases) -> bool:
    f = operation["f"]
    return f == "final-offsets" or (f == "final-read" and operation["topic"] in TOPICS) or (
        f == "subscribe" and operation["at_us"] >= times.heal_us)


def load(seed: int, client: int, pause_us: int, producer: ClientConfig, begin_us: int, end_us: int) -> Iterator[Any]:
    """One client's share of the load, an operation each `pause_us`."""
    draws = Stream(seed, f"load {client}")
    for number, at_us in enumerate(range(begin_us + draws.below(pause_us), end_us, pause_us)):
        operation = {"at_us": at_us, "client": client, "latest_us": at_us + _LATE_US}
        if number % _A_POLL_IN < 2:
            yield {**operation, "f": ("poll", "commit-offsets")[number % _A_POLL_IN], **membership(client)}
        else:
            yield {**operation, "f": "produce", "topic": draws.choice(TOPICS), "partition": draws.below(PARTITIONS),
                   "count": 1, "acks": producer.required_acks, "idempotent": producer.enable_idempotence}


def with_load(workload: Operations, more: Iterator[Any]) -> Operations:
    """Both, in the order of their times."""
    return sorted(itertools.chain(workload, more), key=lambda operation: operation["at_us"])


# --- names on somebody else's cluster ---------------------------------------------------------------------------------


def renamed(workload: Operations, prefix: str) -> Operations:
    """The operations on topics and groups whose names begin with `prefix`, and on no others.

    What would concern all topics, or the cluster, is left out.
    """
    return [_renamed(operation, prefix) for operation in workload if not str(operation.get("key", "")).endswith(
        (":*", ":kafka-cluster")) and operation["f"] != "unregister-broker"]


def _renamed(operation: dict[str, Any], prefix: str) -> dict[str, Any]:
    changed = dict(operation)
    if "key" in operation:
        kind, colon, name = operation["key"].rpartition(":")
        changed["key"] = f"{kind}{colon}{prefix}{name}"
    for name in ("topic", "group"):
        if name in operation:
            changed[name] = prefix + operation[name]
    if "topics" in operation:
        changed["topics"] = [prefix + topic for topic in operation["topics"]]
    if "partitions" in operation and isinstance(operation["partitions"], list):
        changed["partitions"] = [[prefix + topic, index] for topic, index in operation["partitions"]]
    return changed


def all_groups(prefix: str) -> list[str]:
    """Every group that a run may make, by its name there."""
    return [prefix + group for group in GROUPS]
