"""An error says something about the object only if it is about the key, and not about the way to it."""

from typing import Any

import pytest

from fencepost.histories.foreign.error_names import Meaning, meaning_of

ERRORS: dict[Meaning, list[Any]] = {
    Meaning.NOT_FOUND: [
        "not-found",
        "NOT_FOUND",
        "ErrNoKey",
        "ErrKeyNotFound",
        "NoSuchKey",
        "KEY_MISSING",
        "NoNode",
        "KeeperErrorCode = NoNode for /a",
        "KeyError: 'x'",
        "key 'x' was not found",
        "redis: nil",
        "rpc error: code = NotFound desc = x",
        20,
        [20, "gone"],
        {"type": "error", "code": 20},
        ["key-does-not-exist", None],
    ],
    Meaning.MAYBE_NOT_FOUND: [
        *(404, "status 404", "table not found", "zk: node does not exist", ["crash", "key not found"]),
        *("missing", "absent", "ENOENT", "memcache: cache miss", "UnknownKey", "mongo: no documents in result"),
        *("api key not found", "leader for key x not found", "key range not found", "timeout: key not found"),
        {"type": "timeout", "message": "key not found"},
    ],
    Meaning.EMPTY: ["empty", "ErrQueueEmpty", "queue is empty", "IndexError: pop from empty list"],
    Meaning.MISMATCH: [22, ["precondition-failed", "expected 1"], "CAS_MISMATCH", "BadVersionException", "ErrVersion"],
    Meaning.OTHER: [
        None,
        [],
        {},
        11,
        "timeout after 20 ms",
        ["timeout", 20],
        ["node-not-found", "n7"],
        "node n1 not found",
        "LeaderNotFoundException",
        "no such host",
        "no node available",
        "empty reply from server",
        "term mismatch",
        "shard mismatch",
        "schema version mismatch",
        "missing leader",
        "request did not succeed after 3 retries",
        ["timeout", "did not succeed"],
    ],
}


@pytest.mark.parametrize(("error", "meaning"), [(error, meaning) for meaning in ERRORS for error in ERRORS[meaning]])
def test_the_meaning_of_an_error(error: Any, meaning: Meaning) -> None:
    assert meaning_of(error) is meaning
