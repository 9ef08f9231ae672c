"""The operations of clients: the events of type `invoke`, `ok`, `fail` and `info`."""

#: The key and the fields of each operation of a Kafka client. Braces list the fields of `value`.
OPERATIONS: dict[str, str] = {
    "produce": (
        "Key: partition. {records, acks: 0/1/-1, idempotent}, and `retries` if retried without idempotence. "
        "`ok` adds {base_offset} (leader_epoch); for several batches also {offsets, leader_epochs}, one per record."
    ),
    "poll": (
        "{group, isolation_level}, and `instance` for real clients. "
        "`ok` {records: partition→[[offset,id]], consumer, partitions}."
    ),
    "commit-offsets": (
        "Key: group. {offsets: partition→offset, member, generation}. `ok` adds {record_offset, partition} "
        "(coordinator_epoch); failed topics move to {refused: topic→error}. In ZooKeeper: no generation, `ok` adds "
        "{zxids}."
    ),
    "fetch-offsets": (
        "Key: group. {partitions, require_stable}. `ok` {offsets}, -1 for none (coordinator_epoch). In ZooKeeper also "
        "the server's {zxids}; with dual commit {stores: {kafka, zookeeper}}."
    ),
    "subscribe": "Key: group. {topics}. `ok` {assignment, member} (generation).",
    "unsubscribe": "Key: group.",
    "delete-offsets": "Key: group. {partitions}.",
    "describe-group": "Key: group. Real clients only. `ok` {members: id→partitions, static: ids}.",
    "delete-group": "Key: group.",
    "list-offsets": "Key: partition. `ok` {offset} (leader_epoch).",
    "create-topic": "Key: topic. {partitions, replication_factor, configs}. `ok` {topic_id}.",
    "create-partitions": "Key: topic. {count}.",
    "delete-topic": "Key: topic. `ok` {topic_id}.",
    "alter-config": "Key: topic. {name, value}. `ok` {repeated} if an earlier attempt may still take effect.",
    "alter-client": (
        "Key: user:name or client:name (no name: the default). {name: quota or SCRAM mechanism, value: quota, salt or "
        "null}."
    ),
    "describe-config": "Key: topic. `ok` {entries, node, offset}.",
    "describe-client": "Like describe-config.",
    "describe-acls": "Like describe-config.",
    "create-acl": "Key: type:name. {principal, operation, permission}.",
    "delete-acl": "Like create-acl.",
    "describe-topics": "`ok` {topics: name→id, node, offset}.",
    "elect-leader": "Key: partition. {election_type}. `ok` {topic_id}.",
    "unregister-broker": "Key: node id. KRaft only.",
    "add-controller": "Key: node id. {directory: the id of its log directory}. KRaft only.",
    "remove-controller": "Like add-controller.",
    "reassign": "Key: partition. {replicas}.",
    "final-read": (
        "Key: partition. Reads all of it after the heal. `ok` {records: [[offset,id]], log_start_offset, topic_id}; "
        "with {isolation_level} also {end_offset, stable_offset}."
    ),
    "final-offsets": "Like fetch-offsets, after the heal.",
    "init-transactions": "Key: transactional id. {producer: a unique name, timeout_us}. {fatal} as in txn.",
    "txn": (
        "Key: transactional id. {producer, group, isolation_level, transform}. Every completion adds {sends: "
        "[[partition,id,offset]], unsent, polls: [records], offsets, inputs: id→[partition,offset], "
        "end: commit/abort, end_us, fatal} (producer_id, producer_epoch, transaction_version). `ok` means committed."
    ),
}

#: What hand-written operations are meant to test, in the header's `asked_operations`.
PURPOSES = PRODUCE, SEND, COMMIT, PIPELINE, POLL = "produce", "send", "commit", "pipeline", "poll"

#: The requests of a real application, as its host sees them (`fencepost.harness.wire.operations`). Each attempt is an
#: operation of its own. Every value also has {instance, connection, client_id, broker}.
APPLICATION_OPERATIONS: dict[str, str] = {
    "app-produce": (
        "Key: partition. {batch, count, acks, producer, transactional_id, timeout_ms}. `ok` adds {base_offset}."
    ),
    "app-fetch": "Key: partition. {offset, read_committed, batches: [[name, base offset, end offset]], aborted}.",
    "app-wait": "Key: partition. {offset}: a connection's first fetch found nothing.",
    "app-join": "Key: group. {topics, session_timeout_ms, rebalance_timeout_ms}.",
    "app-leave": "Key: group.",
    "app-commit": "Key: group. {offsets, member, generation, producer, transactional_id}. `ok` adds {refused}.",
    "app-fetch-offsets": "Key: group. {offsets}.",
    "app-assignment": "Key: group. {member, generation, partitions}.",
    "app-init-producer": "Key: transactional id. {timeout_ms}. `ok` adds {producer}.",
    "app-end-transaction": "Key: transactional id. {producer, commit}.",
}

#: The operations of ZooKeeper's own clients, in histories of the mode `zookeeper`. The key is the znode. The epochs of
#: an `ok` have the client's `session` if it is certain. If ZooKeeper returns them, they also have the znode's
#: `version`, the `zxid` of its last change and its `owner` (a session, or 0).
ENSEMBLE_OPERATIONS: dict[str, str] = {
    "write": "Writes `value` unconditionally.",
    "cas": "Writes `value` (expected_version).",
    "read": "Reads from the connected server.",
    "sync-read": "`sync`, then read.",
    "acquire": "Creates a lock's ephemeral znode.",
    "renew": "Updates the lock's znode (expected_version).",
    "release": "Deletes the lock's znode.",
    "owner": "Reads an ephemeral znode's (owner), which is missing if the znode is.",
    "connect": "Opens a session. No key.",
    "close": "The session expired. No key.",
}
