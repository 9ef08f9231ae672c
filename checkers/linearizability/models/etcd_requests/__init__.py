"""A linearizability model of etcd's key-value store, as its robustness tests record it (`client-N/operations.json`).

    txn(put x = 1) -> revision 2, range(x) -> 1 at revision 2, txn(if x has revision 2: delete x) -> revision 3   valid
    txn(put x = 1) -> revision 2, range(x) -> nothing at revision 2                                             invalid

The whole store is one object, because a change of any key increments the revision. It starts empty at revision 1. A
request that failed with an error may have taken effect. The rules are those of etcd's
`tests/robustness/model/deterministic.go`.
"""

from typing import Any

from fencepost.checkers.linearizability.models.etcd_requests.layouts import REQUESTS, read_request
from fencepost.checkers.linearizability.models.etcd_requests.revisions import use_revisions
from fencepost.checkers.linearizability.models.etcd_requests.store import EtcdRequests
from fencepost.checkers.linearizability.models.kind import ModelKind, no_initial
from fencepost.checkers.linearizability.models.reading import Reader


def make(initial: Any = None) -> EtcdRequests:
    no_initial("etcd-requests", initial)
    return EtcdRequests()


KINDS = (
    ModelKind(
        "etcd-requests",
        "etcd's store with revisions, transactions and leases, as its robustness tests record it",
        make,
        read=Reader("etcd-requests", dict.fromkeys(REQUESTS, read_request), refine=use_revisions),
    ),
)
