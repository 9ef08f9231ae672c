"""The workload: what clients do in a run, drawn from the seed as plain data.

By default 6 clients share 20 operations a second on 3 topics of 2 partitions. Client 0 creates the topics. Clients 0
to 2 consume in one group; in the other, 3 and 4 have static instance ids and 5 has none. Everybody produces, mostly
with acks=all, reads committed offsets and does a little administration.

What is rare in a calm load and decides about safety is drawn as an episode of several operations:

- *slow consumer*: polls, is busy past its session, and commits under the generation that it held: the zombie;
- *restart*: a consumer leaves or crashes and polls anew, while the others of its group commit;
- *take-over*: a second consumer comes with a static instance id, and the first one commits;
- *topic*: an extra topic comes, is written to, goes, and often comes again at once under its old name;
- *denial*: an ACL denies one client what it is doing, or is taken back.

Now and then somebody asks for what cannot be (`invalid_requests`).

One or two partitions rest from some time before the heal until late in the quiet phase: what only the next write would
mend is broken as long as nobody writes. Where loads vary, these are written to only now and then before, too, and the
clients of a seed begin 5 to 40 operations a second. In half of the seeds idempotent producers often have several
batches in flight, some at once, some one after the other, so that the partition's leader may change between them.

After the heal the load goes on at half the rate without what moves replicas or takes rights away; denials are taken
back. Late in the quiet phase the load is over, and every service is asked for once: a consumer of each group leaves,
joins again, reads and commits, a topic and an ACL are created, a setting is changed, and a producer that retries writes
to each partition. The final reads close the run. Once the cluster has recovered, the services come at once
(`brought_forward`): `quiet` says which of the two an operation is.
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any, Protocol

from fencepost.harness.simulation.invalid_requests import generate_invalid_requests
from fencepost.harness.simulation.timing import Phases
from fencepost.model.configuration.modelled import ClientConfig, KafkaConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.metadata.records import CLUSTER_NAME

TOPICS = ("orders", "payments", "clicks")
PARTITIONS = 2
EXTRA_TOPICS = ("temporary-a", "temporary-b")
#: Created after the heal, to see whether topics still can be.
LATE_TOPIC = "afterwards"
#: How many operations a second all clients begin together, and by integer weights, where that varies.
_LOAD, _LOADS = 20, ((5, 1), (10, 2), (20, 4), (40, 1))
#: A partition that rests now and then is written to for a fifth of each such stretch of time.
_STRETCH_US = (5_000_000, 12_000_000)
#: The brokers have registered by then, in either profile.
_CREATE_AT = 3
_ROUND_US = 100_000

GROUPS = ("billing", "reporting")
#: What ACLs are tried on; everybody is allowed first, for a resource with ACLs is closed to whom none allows.
_GUARDED = ("topic:clicks", "group:reporting")
#: Whom no ACL allows may do nothing where allow.everyone.if.no.acl.found is off: then the administrator opens it all.
_EVERYTHING = ("topic:*", "group:*", f"cluster:{CLUSTER_NAME}")
_QUIET_MIX = (
    ("produce", 42), ("poll", 26), ("commit-offsets", 13), ("fetch-offsets", 6), ("describe-config", 2),
    ("describe-topics", 2),
)
_MIX = (
    *_QUIET_MIX, ("subscribe", 1), ("alter-config", 1), ("elect-leader", 1), ("reassign", 1), ("slow consumer", 1),
    ("restart", 1), ("take-over", 1), ("topic", 2), ("denial", 1),
)
_ACKS = ((-1, 8), (1, 1), (0, 1))
#: What an operation of the quiet phase is there for.
_LOAD_GOES_ON, _SERVICE = {"quiet": "load"}, {"quiet": "service"}

Operations = list[dict[str, Any]]


class RandomSource(Protocol):
    """The source of random choices."""

    def below(self, bound: int) -> int:
        """A uniform integer in [0, bound)."""

    def between(self, low: int, high: int) -> int:
        """A uniform integer in [low, high]."""

    def chance(self, numerator: int, denominator: int) -> bool:
        """True with probability numerator/denominator."""

    def choice(self, items: Sequence[Any]) -> Any:
        """One item."""

    def weighted(self, items: Sequence[tuple[Any, int]]) -> Any:
        """One item by integer weights."""

    def sample(self, items: Sequence[Any], count: int) -> list[Any]:
        """`count` different items."""


def generate_workload(
    draws: RandomSource, shape: Shape, config: KafkaConfig, client: ClientConfig, times: Phases,
    topic_config: Mapping[str, str], varies: bool = False,
) -> Operations:
    """The operations of all clients, in the order of their times. varies: every seed has a load of its own."""
    drawing = _Drawing(draws, shape, config, client, times, topic_config, varies)
    operations = drawing.preparations(times.faults_us * _CREATE_AT // 10)
    mean_us = 1_000_000 // (draws.weighted(_LOADS) if varies else _LOAD)
    at_us, back = times.faults_us * 6 // 10, False
    while at_us < services_us(times):
        quiet = at_us >= times.heal_us
        if quiet and not back:
            operations += drawing.denials_taken_back(at_us)
            back = True
        drawn = drawing.quiet_operation(at_us) if quiet else drawing.operations(at_us)
        operations += drawn
        at_us += sum(draws.between(1, 2 * mean_us) for _ in drawn) * (2 if quiet else 1)
    operations += generate_invalid_requests(
        draws, TOPICS, shape.broker_ids(), shape.clients, times.faults_us, times.heal_us)
    operations += late_services(
        shape.clients, client, times, config.replica_fetch_wait_max_us) + late_writes(TOPICS, shape.clients, times)
    operations.sort(key=_time)
    if varies and draws.chance(1, 2):
        operations = [_pipelined(draws, operation, client, times) for operation in operations]
    return operations + final_reads(TOPICS, EXTRA_TOPICS, shape.clients, times)


def sent_as_configured(operations: Operations, producer: ClientConfig) -> Operations:
    """The operations, with every produce as a producer of that configuration sends it."""
    how = {"acks": producer.required_acks, "idempotent": producer.enable_idempotence}
    if producer.retries and producer.required_acks and not producer.enable_idempotence:
        how["retries"] = True
    return [{**operation, **how} if operation["f"] == "produce" else operation for operation in operations]


def keeping_placement(
    operations: Operations, shape: Shape, assignments: Mapping[str, Sequence[Sequence[int]]]
) -> Operations:
    """The operations, with reassignments that keep a partition spread over the racks and leave pinned topics alone."""
    racks = shape.node_racks()
    if not racks and not assignments:
        return operations
    kept = []
    for operation in operations:
        wanted = operation["replicas"] if operation["f"] == "reassign" else []
        if not wanted or len(set(wanted) & set(shape.broker_ids())) < len(wanted):
            kept.append(operation)  # also the requests that are invalid on purpose
        elif operation["key"].rpartition("-")[0] not in assignments:
            brokers = list(dict.fromkeys([*wanted, *shape.broker_ids()]))
            names = [racks.get(broker) for broker in brokers]
            place_in_rack = {broker: names[:place].count(names[place]) for place, broker in enumerate(brokers)}
            kept.append({**operation, "replicas": sorted(brokers, key=place_in_rack.__getitem__)[:len(wanted)]})
    return kept


def topic_creations(
    topics: Sequence[str], at_us: int, replication_factor: int, topic_config: Mapping[str, str]
) -> Operations:
    """Client 0 creates the topics, each again and again until it is known to exist."""
    return [
        {"at_us": at_us + place, "client": 0, "f": "create-topic", "key": topic, "partitions": PARTITIONS,
         "replication_factor": replication_factor, "configs": dict(topic_config), "retry": True}
        for place, topic in enumerate(topics)]


def late_writes(topics: Sequence[str], clients: int, times: Phases) -> Operations:
    """Late in the quiet phase, one write to every partition that a healthy cluster must acknowledge."""
    at_us = times.heal_us + (times.final_us - times.heal_us) * 3 // 4
    return [
        {"at_us": at_us, "client": place % clients, "f": "produce", "topic": topic, "partition": index, "count": 1,
         "acks": -1, "idempotent": True, **_SERVICE}
        for place, (topic, index) in enumerate(partitions_of(topics))]


def services_us(times: Phases) -> int:
    """When services are asked for where the cluster is not seen to have recovered before."""
    return times.heal_us + (times.final_us - times.heal_us) * 5 // 8


def without_load(remaining: Sequence[dict[str, Any]], stale_us: int) -> Operations:
    """What is left to do once the load is over. A client that has written in vain may be late, also with what was due
    before `stale_us`: that is no use any more, but for what must be done."""
    return [operation for operation in remaining if operation.get("quiet") != "load"
            and (operation["at_us"] >= stale_us or operation.get("retry"))]


def late_services(clients: int, config: ClientConfig, times: Phases, unseen_us: int) -> Operations:
    """In the second half of the quiet phase, what groups and administrators need of a healthy cluster.

    A group is complete again once every member has polled that has heard of the new one by its heartbeat; the second
    round is for a new one that came late, for its client was busy until then, and for what a new leader shows only when
    its followers have fetched.

    unseen_us: for so long it may not.
    """
    quiet_us = times.final_us - times.heal_us
    join_us, commit_us, topic = services_us(times), times.heal_us + quiet_us * 7 // 8, LATE_TOPIC
    apart_us = min(max(config.heartbeat_interval_us, unseen_us), quiet_us // 20)
    polled_us = [place * apart_us for place in range(3)]
    members = {membership(client)["group"]: client for client in range(clients)}
    services: Operations = [
        *({"at_us": join_us, "client": client, "f": "subscribe", "restart": "leave", **membership(client)}
          for client in members.values()),
        *({"at_us": at_us, "client": client, "f": "poll", **membership(client)}
          for at_us in (join_us + 2 * config.heartbeat_interval_us, *(commit_us + after_us for after_us in polled_us))
          for client in range(clients)),
        {"at_us": join_us, "client": 0, "f": "create-topic", "key": topic, "partitions": 1, "replication_factor": 1,
         "configs": {}, "retry": True},
        {"at_us": join_us + 1, "client": 0, "f": "alter-config", "key": topic, "name": "retention.ms",
         "value": "86400000", "retry": True},
        {"at_us": join_us + 2, "client": 0, "f": "create-acl", "key": f"topic:{topic}", "principal": "User:*",
         "operation": "ALL", "permission": "ALLOW", "retry": True},
        *({"at_us": commit_us + polled_us[2] + 1, "client": client, "f": "commit-offsets", **membership(client)}
          for client in members.values())]
    return [{**operation, **_SERVICE} for operation in services]


def final_reads(topics: Sequence[str], extra_topics: Sequence[str], clients: int, times: Phases) -> Operations:
    """Every partition and every group's offsets once, spread over the clients; then the extra topics, if there."""
    groups = [{"f": "final-offsets", "group": group, "partitions": partitions_of(topics)} for group in GROUPS]
    reads: Operations = [
        *({"f": "final-read", "topic": topic, "partition": index} for topic, index in partitions_of(topics)), *groups,
        *({"f": "final-read", "topic": topic, "partition": index} for topic, index in partitions_of(extra_topics))]
    return [{"at_us": times.final_us, "client": place % clients, **read, **_SERVICE}
            for place, read in enumerate(reads)]


def brought_forward(remaining: Sequence[Operations], now_us: int, pause_us: int) -> list[Operations]:
    """The same with the services one after the other from now on, for the cluster has recovered.

    remaining: by client, in the order of their times. pause_us: at most so long passes without a service that is due.
    """
    times = sorted({operation["at_us"] for operations in remaining for operation in operations
                    if operation.get("quiet") == "service" and operation["at_us"] > now_us})
    sooner, due_us = {}, now_us
    for before_us, time_us in pairwise([*times[:1], *times]):
        due_us += min(time_us - before_us, pause_us)
        if time_us - before_us > pause_us:
            due_us -= due_us % _ROUND_US  # people read when a run ends
        sooner[time_us] = due_us
    return [
        sorted(({**operation, "at_us": sooner[operation["at_us"]]} if operation.get("quiet") == "service"
                and operation["at_us"] > now_us else operation for operation in operations), key=_time)
        for operations in remaining]


class _Drawing:
    def __init__(
        self, draws: RandomSource, shape: Shape, config: KafkaConfig, client: ClientConfig, times: Phases,
        topic_config: Mapping[str, str], varies: bool,
    ) -> None:
        self._draws = draws
        self._shape = shape
        self._session_us = client.session_timeout_us
        self._times = times
        self._factor = min(config.default_replication_factor, shape.brokers)
        self._topic_config = dict(topic_config)
        closed = config.authorizer_class_name and not config.allow_everyone_if_no_acl_found
        self._opened = (*_EVERYTHING, *_GUARDED) if closed else _GUARDED
        # Some seeds send single records, some whole batches, some with idempotence, some without.
        self._idempotent = draws.choice((0, 1, 2))
        self._largest_batch = draws.choice((1, 1, 3))
        self._settings = 0
        begin_us = draws.between(times.faults_us, times.heal_us)
        resting = draws.sample(partitions_of(TOPICS), draws.between(1, 2))
        self._resting = {
            (topic, index): draws.between(*_STRETCH_US) if varies else 0 for topic, index in resting}
        self._rests_from_us = begin_us
        #: extra topics that exist, if all went well, with their number of partitions
        self._extra: dict[str, int] = {}
        self._denials: Operations = []
        self._denied: Operations = []

    # --- the beginning, and the heal ------------------------------------------------------------------------------

    def preparations(self, at_us: int) -> Operations:
        """The run's topics, then the ACLs that open what will have denials; repeated until they are known to exist."""
        return topic_creations(TOPICS, at_us, self._factor, self._topic_config) + [
            {"at_us": at_us + len(TOPICS) + place, "client": 0, "f": "create-acl", "key": key, "principal": "User:*",
             "operation": "ALL", "permission": "ALLOW", "retry": True}
            for place, key in enumerate(self._opened)]

    def denials_taken_back(self, at_us: int) -> Operations:
        """No denial outlives the heal; one that was taken back before may still be there, for that may have failed."""
        denials, self._denied = self._denied, []
        return [{**denial, "at_us": at_us, "f": "delete-acl", "client": 0, "retry": True} for denial in denials]

    # --- single operations ----------------------------------------------------------------------------------------

    def quiet_operation(self, at_us: int) -> Operations:
        """One operation of the quiet phase."""
        return [{**self._single(self._draws.weighted(_QUIET_MIX), self._any_client(), at_us), **_LOAD_GOES_ON}]

    def operations(self, at_us: int) -> Operations:
        """One operation, or an episode of several."""
        f, client = self._draws.weighted(_MIX), self._any_client()
        if f == "slow consumer":
            return self._slow_consumer(client, at_us)
        if f == "restart":
            return self._restart(client, at_us)
        if f == "take-over":
            return self._take_over(client, at_us)
        if f == "topic":
            return self._topic(client, at_us)
        if f == "denial":
            return self._denial(client, at_us)
        return [self._single(f, client, at_us)]

    def _any_client(self) -> int:
        return self._draws.below(self._shape.clients)

    def _single(self, f: str, client: int, at_us: int) -> dict[str, Any]:
        draws = self._draws
        operation = {"at_us": at_us, "client": client, "f": f}
        if f == "produce":
            awake = [[topic, index] for topic, index in partitions_of(TOPICS) if not self._rests(topic, index, at_us)]
            return {**operation, **self._produce(*draws.choice(awake))}
        if f in ("poll", "commit-offsets", "subscribe"):
            return {**operation, **membership(client)}
        if f == "fetch-offsets":
            return {**operation, "group": draws.choice(GROUPS), "partitions": partitions_of(TOPICS),
                    "require_stable": draws.chance(5, 6)}
        if f == "describe-config":
            return {**operation, "key": draws.choice(TOPICS)}
        if f == "alter-config":
            self._settings += 1
            return {**operation, "key": draws.choice(TOPICS), "name": "retention.ms",
                    "value": str(86_400_000 + self._settings)}
        partition = f"{draws.choice(TOPICS)}-{draws.below(PARTITIONS)}"
        if f == "elect-leader":
            return {**operation, "key": partition, "election_type": "preferred"}
        if f == "reassign":
            return {**operation, "key": partition, "replicas": draws.sample(self._shape.broker_ids(), self._factor)}
        return operation

    def _rests(self, topic: str, partition: int, at_us: int) -> bool:
        stretch_us = self._resting.get((topic, partition))
        if stretch_us is None or at_us >= self._rests_from_us:
            return stretch_us is not None
        return stretch_us > 0 and at_us % stretch_us > stretch_us // 5

    def _produce(self, topic: str, partition: int) -> dict[str, Any]:
        draws = self._draws
        acks = draws.weighted(_ACKS)
        return {
            "topic": topic, "partition": partition, "count": draws.between(1, self._largest_batch), "acks": acks,
            "idempotent": acks == -1 and draws.below(2) < self._idempotent}

    # --- episodes -------------------------------------------------------------------------------------------------

    def _slow_consumer(self, client: int, at_us: int) -> Operations:
        busy_us = self._session_us * self._draws.between(11, 18) // 10
        poll = self._single("poll", client, at_us)
        if at_us + busy_us < self._times.heal_us:
            poll["busy_us"] = busy_us
        return [poll, self._single("commit-offsets", client, at_us + 1)]

    def _restart(self, client: int, at_us: int) -> Operations:
        poll = {**self._single("poll", client, at_us), "restart": self._draws.choice(("leave", "crash"))}
        others = [other for other in self._members_of(poll["group"]) if other != client]
        return [poll, *(
            self._single("commit-offsets", other, at_us + self._draws.between(1, self._session_us // 5))
            for other in others)]

    def _take_over(self, client: int, at_us: int) -> Operations:
        owners = [other for other in range(self._shape.clients) if membership(other)["instance"] and other != client]
        if not owners:
            return [self._single("poll", client, at_us)]
        owner = self._draws.choice(owners)
        poll = {"at_us": at_us, "client": client, "f": "poll", **membership(owner)}
        commit_us = at_us + self._draws.between(1, self._session_us // 5)
        return [poll, self._single("commit-offsets", owner, commit_us),
                {**poll, "at_us": commit_us, "f": "commit-offsets"}]

    def _members_of(self, group: str) -> list[int]:
        return [client for client in range(self._shape.clients) if membership(client)["group"] == group]

    def _topic(self, client: int, at_us: int) -> Operations:
        draws = self._draws
        topic = draws.choice(EXTRA_TOPICS)
        operations: Operations = []
        if self._extra.pop(topic, 0):
            operations.append({"at_us": at_us, "client": client, "f": "delete-topic", "key": topic})
            if draws.chance(1, 3):
                return operations
            at_us += draws.between(1, 200_000)
        partitions = self._extra[topic] = draws.between(1, PARTITIONS)
        operations.append({
            "at_us": at_us, "client": self._any_client(), "f": "create-topic", "key": topic, "partitions": partitions,
            "replication_factor": self._factor, "configs": {}})
        for _ in range(draws.between(1, 3)):
            at_us += draws.between(20_000, 400_000)
            if at_us < self._times.heal_us:
                operations.append({
                    "at_us": at_us, "client": self._any_client(), "f": "produce",
                    **self._produce(topic, draws.below(partitions))})
        return operations

    def _denial(self, client: int, at_us: int) -> Operations:
        draws = self._draws
        if self._denials and draws.chance(2, 3):
            denial = self._denials.pop(draws.below(len(self._denials)))
            return [{**denial, "at_us": at_us, "f": "delete-acl", "client": self._any_client()}]
        key = draws.weighted(tuple(zip(_GUARDED, (3, 1), strict=True)))
        principal = draws.choice(self._members_of(GROUPS[1]) or [client]) if key == _GUARDED[1] else client
        denial = {
            "at_us": at_us, "client": self._any_client(), "f": "create-acl", "key": key,
            "principal": f"User:client{principal}", "operation": draws.choice(("READ", "WRITE", "ALL")),
            "permission": "DENY"}
        self._denials.append(denial)
        self._denied.append(denial)
        denied = self._single("commit-offsets" if key == _GUARDED[1] else "produce", principal, at_us)
        if key == _GUARDED[0]:
            denied["topic"] = "clicks"
        return [denial, {**denied, "at_us": at_us + draws.between(1, 20_000)}]


def _pipelined(draws: RandomSource, operation: dict[str, Any], client: ClientConfig, times: Phases) -> dict[str, Any]:
    """The operation; if it is an idempotent produce before the heal, perhaps with several batches in flight."""
    if not operation.get("idempotent") or operation["at_us"] >= times.heal_us or draws.chance(1, 2):
        return operation
    linger_us = draws.choice((0, client.request_timeout_us // 60, client.request_timeout_us // 15))
    return {**operation, "batches": draws.between(2, 5), "linger_us": linger_us}


def _time(operation: dict[str, Any]) -> int:
    return int(operation["at_us"])


def partitions_of(topics: Sequence[str]) -> list[list[Any]]:
    """Their partitions, as [topic, index]."""
    return [[topic, index] for topic in topics for index in range(PARTITIONS)]


def membership(client: int) -> dict[str, Any]:
    """The group that a client consumes in."""
    if client % 6 < 3:
        return {"group": GROUPS[0], "topics": list(TOPICS), "instance": None}
    if client % 6 < 5:
        return {"group": GROUPS[1], "topics": list(TOPICS), "instance": f"instance-{client}"}
    return {"group": GROUPS[1], "topics": list(TOPICS), "instance": None}
