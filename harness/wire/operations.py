"""Records the requests of real clients in the history, as `APPLICATION_OPERATIONS`.

An operation is invoked when its request leaves the application's host, and completes when the response has arrived
there. It is `info` if the connection ends first. Reads change nothing, so only those with a result are recorded, with
both events at the time of the response. A produce with acks=0 is `ok` at once, without an offset. So is
a request to join or to leave a group.

`producer` is [id, epoch], and in `app-produce` [id, epoch, base sequence]; it is None without idempotence. A batch has
a new name in each attempt, and the log keeps the name of the attempt that was appended. A marker's name is `commit` or
`abort`.
"""

from collections import defaultdict
from typing import Any

from fencepost.harness.wire.broker.frames import RequestFrame, ResponseFrame
from fencepost.harness.wire.broker.processes import OpenOperation, Processes
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec.batches import HEADER_BYTES, read_header
from fencepost.harness.wire.codec.consumer_protocol import read_subscription
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.histories.event import FAIL, INFO, OK
from fencepost.model.client.classification import COMMIT, PRODUCE, is_definite
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import CONSUMER_PROTOCOL_TYPE, partition_name
from fencepost.model.protocol.records import RecordBatch

#: The errors that prove that a request of a transactional producer had no effect.
_FENCED = (
    errors.PRODUCER_FENCED,
    errors.INVALID_PRODUCER_EPOCH,
    errors.INVALID_PRODUCER_ID_MAPPING,
    errors.INVALID_TXN_STATE,
    errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
)


class Operations:
    """The open operations of all connections. batches: the bytes of each batch that was sent, by its name."""

    def __init__(self, processes: Processes, context: SharedContext) -> None:
        self.batches: dict[str, bytes] = {}
        self._processes = processes
        self._context = context
        #: connection -> request -> its operations
        self._open: dict[int, dict[RequestFrame, list[OpenOperation]]] = {}
        #: connection -> the partitions that it has fetched
        self._fetching: dict[int, set[str]] = defaultdict(set)

    def invoke(self, connection: int, instance: int, broker_id: int, frame: RequestFrame) -> None:
        """Record a request that leaves its host. The batches of a produce get their names, in the field `batch`."""
        request, operations = frame.message, []
        if frame.api == "produce":
            operations = self._batches_of(request)
        elif frame.api in ("offset_commit", "txn_offset_commit"):
            operations = [("app-commit", request.group_id, self._commit_of(request))]
        elif frame.api == "init_producer_id" and request.transactional_id is not None:
            operations = [("app-init-producer", request.transactional_id, {"timeout_ms": request.transaction_timeout})]
        elif frame.api == "end_txn":
            value = {"producer": [request.producer_id, request.producer_epoch], "commit": request.committed}
            operations = [("app-end-transaction", request.transactional_id, value)]
        sender = _sender(connection, instance, broker_id, frame)
        for f, key, value in _membership(frame):
            self._processes.complete(self._processes.invoke(instance, f, key, {**sender, **value}), OK)
        opened = [self._processes.invoke(instance, f, key, {**sender, **value}) for f, key, value in operations]
        if frame.api == "produce" and request.acks == 0:
            for operation in opened:
                self._processes.complete(operation, OK, base_offset=None)
        elif opened:
            self._open.setdefault(connection, {})[frame] = opened

    def complete(self, connection: int, instance: int, broker_id: int, response: ResponseFrame) -> None:
        """Record a response that has reached its host."""
        frame, values = response.request, response.values
        for f, key, value in (*_reads(frame, values), *self._waits(connection, frame, values)):
            sender = _sender(connection, instance, broker_id, frame)
            self._processes.complete(self._processes.invoke(instance, f, key, {**sender, **value}), OK)
        opened = self._open.get(connection, {}).pop(frame, ())
        if frame.api == "produce":
            results = {
                partition["batch"]: partition
                for topic in values["responses"]
                for partition in topic["partition_responses"]
            }
            for operation in opened:
                self._complete_produce(operation, results.get(operation.value["batch"]))
        elif opened and opened[0].f == "app-commit":
            self._complete_commit(opened[0], values)
        elif opened and (error := values["error_code"]) is not None:
            self._processes.complete(opened[0], FAIL if error in _FENCED else INFO, error)
        elif opened and frame.api == "init_producer_id":
            self._processes.complete(opened[0], OK, producer=[values["producer_id"], values["producer_epoch"]])
        elif opened:
            self._processes.complete(opened[0], OK)

    def _waits(self, connection: int, frame: RequestFrame, values: Values) -> list[tuple[str, str, dict[str, Any]]]:
        """Return the partitions that a connection fetches for the first time, and that have nothing to return."""
        waits = []
        for topic in values.get("responses", ()) if frame.api == "fetch" else ():
            for partition in topic["partitions"]:
                key, known = f"{topic['topic']}-{partition['partition_index']}", self._fetching[connection]
                if "batches" in partition and key not in known:
                    known.add(key)
                    waits += [] if partition["batches"] else [("app-wait", key, {"offset": partition["fetch_offset"]})]
        return waits

    def abandon(self, connection: int) -> None:
        """Record that a connection has ended, so that its open operations are indeterminate."""
        self._fetching.pop(connection, None)
        for opened in self._open.pop(connection, {}).values():
            for operation in opened:
                self._processes.complete(operation, INFO, errors.DISCONNECTED)

    def _batches_of(self, request: Message) -> list[tuple[str, str, dict[str, Any]]]:
        operations = []
        for topic in request.topic_data:
            for partition in topic.partition_data:
                data = partition.records or b""
                partition.batch = f"b{len(self.batches)}"
                self.batches[partition.batch] = data
                header = read_header(data.ljust(HEADER_BYTES, b"\xff"))
                producer = [header.producer_id, header.producer_epoch, header.base_sequence]
                operations.append(
                    (
                        "app-produce",
                        f"{self._context.name_in(topic)}-{partition.index}",
                        {
                            "batch": partition.batch,
                            "count": header.record_count,
                            "acks": request.acks,
                            "producer": producer if header.producer_id >= 0 else None,
                            "transactional_id": request.transactional_id,
                            "timeout_ms": request.timeout,
                        },
                    )
                )
        return operations

    def _commit_of(self, request: Message) -> dict[str, Any]:
        is_transactional = request.get("transactional_id") is not None
        return {
            "offsets": {
                f"{self._context.name_in(topic)}-{partition.partition_index}": partition.committed_offset
                for topic in request.topics
                for partition in topic.partitions
            },
            "member": request.get("member_id", ""),
            "generation": request.get("generation_id_or_member_epoch", request.get("generation_id", -1)),
            "producer": [request.producer_id, request.producer_epoch] if is_transactional else None,
            "transactional_id": request.get("transactional_id"),
        }

    def _complete_produce(self, operation: OpenOperation, result: Values | None) -> None:
        if result is None:  # the request names the partition twice, and Kafka takes only the last batch
            self._processes.complete(operation, FAIL, errors.INVALID_REQUEST)
        elif (error := result["error_code"]) is None:
            self._processes.complete(operation, OK, base_offset=result["base_offset"])
        else:
            is_failed = result["is_refused"] or error in _FENCED or is_definite(PRODUCE, error)
            self._processes.complete(operation, FAIL if is_failed else INFO, error)

    def _complete_commit(self, operation: OpenOperation, values: Values) -> None:
        refused = {
            f"{topic['name']}-{partition['partition_index']}": partition["error_code"]
            for topic in values["topics"]
            for partition in topic["partitions"]
            if partition["error_code"]
        }
        if len(refused) < len(operation.value["offsets"]) or not refused:
            offsets = {name: offset for name, offset in operation.value["offsets"].items() if name not in refused}
            self._processes.complete(operation, OK, offsets=offsets, refused=refused)
        else:
            is_failed = all(error in _FENCED or is_definite(COMMIT, error) for error in refused.values())
            self._processes.complete(operation, FAIL if is_failed else INFO, next(iter(refused.values())))


def _sender(connection: int, instance: int, broker_id: int, frame: RequestFrame) -> dict[str, Any]:
    return {"instance": instance, "connection": connection, "client_id": frame.header.client_id, "broker": broker_id}


def _membership(frame: RequestFrame) -> list[tuple[str, str, dict[str, Any]]]:
    """Return (operation, key, value) if a consumer asks to join or to leave its group."""
    request = frame.message
    if frame.api == "leave_group" or (frame.api == "consumer_group_heartbeat" and request.member_epoch < 0):
        return [("app-leave", request.group_id, {})]
    if frame.api == "join_group" and request.protocol_type == CONSUMER_PROTOCOL_TYPE and request.protocols:
        topics, session_ms = read_subscription(request.protocols[0].metadata).topics, request.session_timeout
    elif frame.api == "consumer_group_heartbeat" and (request.subscribed_topic_names or not request.member_epoch):
        topics, session_ms = request.subscribed_topic_names or (), None
    else:
        return []
    return [
        (
            "app-join",
            request.group_id,
            {
                "topics": list(topics),
                "session_timeout_ms": session_ms,
                "rebalance_timeout_ms": request.get("rebalance_timeout", session_ms),
            },
        )
    ]


def _reads(frame: RequestFrame, values: Values) -> list[tuple[str, str, dict[str, Any]]]:
    """Return (operation, key, value) of the results in a response."""
    request = frame.message
    if frame.api == "fetch":
        return [
            (
                "app-fetch",
                f"{topic['topic']}-{partition['partition_index']}",
                {
                    "offset": partition["fetch_offset"],
                    "read_committed": bool(request.isolation_level),
                    "batches": [[_name(batch), batch.base_offset, batch.end_offset] for batch in partition["batches"]],
                    "aborted": [
                        [one["producer_id"], one["first_offset"]] for one in partition["aborted_transactions"] or ()
                    ],
                },
            )
            for topic in values.get("responses", ())
            for partition in topic["partitions"]
            if partition.get("batches")
        ]
    if frame.api == "offset_fetch":
        return [
            (
                "app-fetch-offsets",
                group["group_id"],
                {
                    "offsets": {
                        f"{topic['name']}-{partition['partition_index']}": partition["committed_offset"]
                        for topic in group["topics"]
                        for partition in topic["partitions"]
                        if not partition["error_code"]
                    }
                },
            )
            for group in values["groups"]
            if group["error_code"] is None
        ]
    if values.get("assigned") is not None:
        return [
            (
                "app-assignment",
                request.group_id,
                {
                    "member": values.get("member_id") or request.member_id,
                    "generation": values.get("member_epoch", request.get("generation_id")),
                    "partitions": list(map(partition_name, values["assigned"])),
                },
            )
        ]
    return []


def _name(batch: RecordBatch) -> str | None:
    if batch.marker is not None:
        return "commit" if batch.marker.committed else "abort"
    return None if batch.payload is None else batch.payload.name
