"""Finds transaction anomalies from the reads of lists (`list_append`) or registers (`rw_register`).

The method is Elle's (Kingsbury and Alvaro, VLDB 2020). Reads show the order of versions, the version order gives the
dependencies between transactions, and a dependency cycle is one of Adya's anomalies. Each anomaly rules out some
consistency models. The weak levels have their own checks (`weak_levels`), and `exact` decides prefix
consistency, snapshot isolation and serializability. Every reported anomaly is real. A level that none of these decides
gives UNKNOWN.

The *source* of a read is the last other transaction whose write it shows.
"""

from fencepost.checkers.anomalies.report import AnomalyModel
from fencepost.checkers.anomalies.transactions import list_append, rw_register
from fencepost.checkers.anomalies.transactions.definitions import LIST_KINDS, REGISTER_KINDS

_OPTIONS = {
    "consistency_models": "the [isolation levels](isolation-levels.md) to check, as `--level NAME` gives them "
    "(default: strict-serializable)",
    "anomalies": "further anomalies that count",
    "exact": "`no` skips the [exact search](isolation-levels.md#exact), and accepts a history in which no anomaly was "
    "found, as Elle does",
}

LIST_APPEND = AnomalyModel(
    "transactions that append to lists and read them (Elle's list-append)",
    list_append.analyse,
    options=_OPTIONS,
    kinds=LIST_KINDS,
)

RW_REGISTER = AnomalyModel(
    "transactions that write and read registers (Elle's rw-register)",
    rw_register.analyse,
    options={
        **_OPTIONS,
        "wfr_keys": "assume that a transaction's write of a key is later than the version that it read",
        "sequential_keys": "assume that each process sees the versions of a key in order",
        "linearizable_keys": "assume that each key is linearizable",
        "transaction_order": "the numeric field of `ok` completions that gives the commit order, such as `commit-ts`",
        "implied_keys": "assume the `_keys` options that the isolation levels imply (the command line's default)",
        "initial": "the value of every key before its first write (default: null)",
        "all_anomalies": "also in a history of over 20,000 transactions, list the anomalies that the "
        "verdict does not depend on",
    },
    kinds=REGISTER_KINDS,
)
