"""Compares a response with the model's, and names the first field that differs, as etcd's reports spell it.

The linearizability check of etcd's robustness reports uses this to accept or reject an operation: `got` is the
recorded response, and `due` the one that the model computes. An `Answer` has the store's revision and a body:
`Found` for a range, `TxnResult` for a transaction, or an error's text with the revision 0. Each of `kvs` is (key,
value, mod revision, version), sorted by key. A recorded body may be a plain tuple, so it is read by position.
"""

from collections.abc import Iterator, Sequence
from itertools import zip_longest
from typing import Any

from fencepost.checkers.linearizability.models.etcd_requests.messages import Answer, Found, KeyValue, TxnResult
from fencepost.histories.text.notation import literal


def difference(got: Answer, due: Answer) -> str | None:
    """Return how the response differs from the expected one, or None.

    A field that one of them lacks is not compared.
    """
    return None if got == due else next(_differences(got, due), None)


def _differences(got: Answer, due: Answer) -> Iterator[str]:
    if 0 in (got.revision, due.revision):
        yield from _field("ClientError", *(response.body if response.revision == 0 else "" for response in (got, due)))
    yield from _field("Revision", got.revision, due.revision)
    body: Any = got.body
    if body is None:
        return
    if isinstance(body, str):
        yield from _field("ClientError", body, due.body)
    elif isinstance(due.body, Found):
        kvs, total = body
        yield from _of_keys("", kvs, total, due.body)
    elif isinstance(due.body, TxnResult):
        failure, results = body
        yield from _field("Failure", failure, due.body.failure)
        yield from _field("the number of Results", len(results), len(due.body.results))
        for position, ((kvs, total, deleted), result) in enumerate(zip(results, due.body.results, strict=False)):
            yield from _of_keys(f"Results[{position}].", kvs, total, Found(result.kvs, result.total))
            yield from _field(f"Results[{position}].Deleted", deleted, result.deleted)


def _of_keys(prefix: str, kvs: Sequence[KeyValue], total: int | None, due: Found) -> Iterator[str]:
    for got, held in zip_longest(kvs, due.kvs):
        if got is None or (held is not None and held.key < got[0]):
            yield f"{prefix}KVs lacks the key {held.key!r}"
        elif held is None or held.key != got[0]:
            yield f"{prefix}KVs should not have the key {got[0]!r}"
        else:
            for name, found, other in zip(("Value", "ModRevision", "Version"), got[1:], held[1:], strict=True):
                if found != other:
                    yield from _field(f"{prefix}{name} of {held.key!r}", found, other)
    yield from _field(f"{prefix}Count", total, due.total)


def _field(name: str, got: object, due: object) -> Iterator[str]:
    if got != due and got is not None and due is not None:
        yield f"{name} is {literal(got)}, but should be {literal(due)}"
