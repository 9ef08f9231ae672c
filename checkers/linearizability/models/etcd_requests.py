"""etcd's key-value store with revisions, as its robustness tests record it (`client-N/operations.json`).

    txn(put x = 1) -> revision 2, range(x) -> 1 at revision 2, txn(if x has revision 2: delete x) -> revision 3   valid
    txn(put x = 1) -> revision 2, range(x) -> nothing at revision 2                                             invalid

The whole store is one object, because a change of any key increments the revision. It starts empty at revision 1. A
request that failed with an error may have taken effect. For a range at an old revision, only the current revision is
checked. The rules are those of etcd's `tests/robustness/model/deterministic.go`.
"""

from collections.abc import Hashable
from dataclasses import dataclass
from typing import Any, NamedTuple

from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, no_initial
from fencepost.checkers.linearizability.models.reading import Reader, hashable, operation_of
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.histories.errors import LineError
from fencepost.histories.pairing import FAIL, OK, Call

#: The revision of responses that are not linearizable.
_NO_REVISION = -1
_FUNCTIONS = ("range", "txn", "leasegrant", "leaserevoke", "defragment", "compact")


class Held(NamedTuple):
    """One key and its value. etcd's tests record a long value as a hash."""

    key: str
    value: Hashable
    mod_revision: int
    version: int
    lease: int


class Store(NamedTuple):
    """The state of the store. `held` is sorted by key."""

    revision: int = 1
    compacted: int = -1
    held: tuple[Held, ...] = ()
    leases: tuple[int, ...] = ()

    def get(self, key: str) -> Held | None:
        return next((one for one in self.held if one.key == key), None)

    def put(self, key: str, value: Hashable, lease: int) -> "Store":
        """Return the store with the key set in the next revision."""
        before = self.get(key)
        new = Held(key, value, self.revision + 1, 1 if before is None else before.version + 1, lease)
        return self._replace(held=tuple(sorted((*[one for one in self.held if one.key != key], new))))


@dataclass(frozen=True, slots=True)
class EtcdRequests(SequentialModel):
    """`f` is the request's type. A result is (revision, response body)."""

    name: str = "etcd-requests"

    def init(self) -> Hashable:
        return Store()

    def step(self, state: Any, operation: Operation) -> Step:
        if operation.f not in _FUNCTIONS:
            return unknown_function(operation, self.name)
        after, answer = _ANSWERS[operation.f](state, operation.argument)
        if (
            operation.crashed
            or answer == operation.result
            or (answer[1] is _ANYTHING and answer[0] == operation.result[0])
        ):
            return after
        return Inconsistent(f"it returned {_describe(operation.result)}, but {_describe(answer)} was expected")

    def readonly(self, operation: Operation) -> bool:
        return operation.f == "range" or (
            operation.f == "txn" and all(one[0] == "range" for some in operation.argument[1:] for one in some)
        )

    def partition(self, operation: Operation) -> Hashable:
        """All keys form one part."""
        return None


#: Stands for a response body that is not checked.
_ANYTHING = "anything"
_Answer = tuple[int, Hashable]


def _describe(answer: Any) -> str:
    revision, shown = answer
    return f"{shown!r}" if revision == 0 else f"{shown!r} at revision {revision}"


def _range(state: Store, request: Any) -> tuple[Store, _Answer]:
    *options, revision = request
    if revision in (0, state.revision):
        return state, (state.revision, _found(state, options))
    if revision > state.revision:
        return state, (0, "etcdserver: mvcc: required revision is a future revision")
    if revision < state.compacted:
        return state, (0, "mvcc: required revision has been compacted")
    return state, (state.revision, _ANYTHING)


def _found(state: Store, options: Any) -> Hashable:
    start, end, limit, keys_only = options
    held = [one for one in state.held if (start <= one.key < end if end else one.key == start)]
    shown = tuple([(one.key, () if keys_only and end else one.value, one.mod_revision, one.version) for one in held])
    return shown[:limit] if limit and end else shown, len(held)


def _txn(state: Store, request: Any) -> tuple[Store, _Answer]:
    conditions, on_success, on_failure = request
    failed = False
    for key, revision, version in conditions:
        held = state.get(key)
        there = (0, 0) if held is None else (held.mod_revision, held.version)
        failed = failed or (there[1] != version if version > 0 else there[0] != revision)
    after, changed, results = state, False, []
    for kind, *rest in on_failure if failed else on_success:
        if kind == "range":
            results.append((*_found(after, rest), 0))  # type: ignore[misc]  # what it found is a pair
            continue
        deleted = 0
        if kind == "delete" and after.get(rest[0]) is not None:
            after = after._replace(held=tuple([one for one in after.held if one.key != rest[0]]))
            deleted, changed = 1, True
        elif kind == "put" and (not rest[2] or rest[2] in after.leases):
            after, changed = after.put(*rest), True
        results.append(((), 0, deleted))
    after = after._replace(revision=state.revision + changed)
    return after, (after.revision, (failed, tuple(results)))


def _lease_grant(state: Store, lease: Any) -> tuple[Store, _Answer]:
    after = state._replace(leases=tuple(sorted((*state.leases, lease)))) if lease else state
    return after, (state.revision, None)


def _lease_revoke(state: Store, lease: Any) -> tuple[Store, _Answer]:
    held = tuple([one for one in state.held if not lease or one.lease != lease])
    leases = tuple([one for one in state.leases if one != lease])
    after = Store(state.revision + (held != state.held), state.compacted, held, leases)
    return after, (after.revision, None)


def _defragment(state: Store, _: Any) -> tuple[Store, _Answer]:
    return state, (_NO_REVISION, None)


def _compact(state: Store, revision: Any) -> tuple[Store, _Answer]:
    if revision <= state.compacted:
        return state, (0, "mvcc: required revision has been compacted")
    if revision > state.revision:
        return state, (0, "mvcc: required revision is a future revision")
    return state._replace(compacted=revision), (_NO_REVISION, None)


_ANSWERS = {
    "range": _range,
    "txn": _txn,
    "leasegrant": _lease_grant,
    "leaserevoke": _lease_revoke,
    "defragment": _defragment,
    "compact": _compact,
}


# --- reading ----------------------------------------------------------------------------------------------------------


def _request(call: Call) -> Operation | None:
    if call.type == FAIL:
        return None
    try:
        answer = _parse_response(call.result) if call.type == OK else None
        return operation_of(call, _parse_request(call.f, call.argument or {}), answer)._replace(key=None)
    except (KeyError, TypeError, AttributeError):
        raise LineError(
            f"line {call.line}: {call.f} is not a request of etcd's robustness tests: {call.argument!r:.60}"
        ) from None


def _parse_request(f: str, request: dict[str, Any]) -> Any:
    if f == "range":
        return (*_options(request), request["Revision"])
    if f == "txn":
        conditions = tuple(
            [
                (one["Key"], one["ExpectedRevision"], one.get("ExpectedVersion", 0))
                for one in request["Conditions"] or ()
            ]
        )
        return (
            conditions,
            *[
                tuple([_operation(one) for one in request[name] or ()])
                for name in ("OperationsOnSuccess", "OperationsOnFailure")
            ],
        )
    return request.get("LeaseID", request.get("Revision"))


def _options(request: dict[str, Any]) -> tuple[Any, ...]:
    return request["Start"], request["End"], request["Limit"], request.get("KeysOnly", False)


def _operation(one: dict[str, Any]) -> tuple[Any, ...]:
    kind = one["Type"].removesuffix("-operation")
    if kind == "range":
        return ("range", *_options(one["Range"]))
    if kind == "put":
        return "put", one["Put"]["Key"], hashable(one["Put"]["Value"]), one["Put"]["LeaseID"]
    return "delete", one["Delete"]["Key"]


def _parse_response(response: dict[str, Any]) -> _Answer:
    if response.get("ClientError"):
        return 0, response["ClientError"]
    revision = response["Revision"]
    if response.get("Range"):
        return revision, _parse_range(response["Range"])
    if response.get("Txn"):
        txn = response["Txn"]
        return revision, (txn["Failure"], tuple([(*_parse_range(one), one["Deleted"]) for one in txn["Results"] or ()]))
    return revision, None


def _parse_range(found: dict[str, Any]) -> tuple[Any, int]:
    return tuple(
        [
            (one["Key"], hashable(one.get("Value", {})), one.get("ModRevision", 0), one.get("Version", 0))
            for one in found["KVs"] or ()
        ]
    ), found["Count"]


def make(initial: Any = None) -> EtcdRequests:
    no_initial("etcd-requests", initial)
    return EtcdRequests()


KINDS = (
    ModelKind(
        "etcd-requests",
        "etcd's store with revisions, transactions and leases, as its robustness tests record it",
        make,
        Reader("etcd-requests", dict.fromkeys(_FUNCTIONS, _request)),
    ),
)
