"""Anomalies of transactions, inferred from what clients saw of lists (`list_append`) or of registers (`rw_register`).

The method is Elle's (Kingsbury and Alvaro, VLDB 2020): what was read shows in which order versions followed each other,
that shows which transactions depend on which, and a circle of dependencies is an anomaly in Adya's sense. Each anomaly
forbids some consistency models, and so the history is known not to satisfy them. The weak levels have checks of
their own (`weak_levels`). What is reported did happen; `completeness` says for which levels the converse holds.
"""

from collections.abc import Callable, Iterator, Mapping
from inspect import getdoc
from typing import Any

from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel
from fencepost.checkers.anomalies.transactions import (
    list_append,
    list_order,
    observations,
    register_versions,
    rw_register,
)
from fencepost.checkers.anomalies.transactions.consistency import NONMONOTONIC, PROCESS
from fencepost.checkers.anomalies.transactions.cycle_kinds import cycle_kinds, for_registers, register_write_cycles
from fencepost.checkers.anomalies.transactions.visibility_words import VISIBILITY_KINDS

_OPTIONS = {
    "consistency_models": "the [isolation levels](isolation-levels.md) that the history should satisfy; "
                          "strict-serializable unless others are named",
    "anomalies": "names of further anomalies that count",
}
_SHARED: dict[str, Callable[[Any], Iterator[Anomaly]]] = {
    "G1a": observations.aborted_reads,
    "G1b": observations.intermediate_reads,
    "lost-update": observations.lost_updates,
}


def _words(detectors: Mapping[str, Callable[[Any], Iterator[Anomaly]]]) -> dict[str, str]:
    return {name: getdoc(detect) or "" for name, detect in detectors.items()}


LIST_APPEND = AnomalyModel(
    "transactions of appends to lists and reads of them, with Elle's anomalies",
    list_append.analyse, _OPTIONS,
    {
        **_words({
            "duplicate-elements": list_order.duplicate_elements,
            "incompatible-order": list_order.incompatible_orders,
            "dirty-update": list_order.dirty_updates,
            "garbage-read": list_order.garbage_reads,
            "misordered-appends": list_order.misordered_appends,
            **_SHARED,
            "internal": list_append.internal_inconsistencies,
            "future-read": list_append.future_reads,
        }),
        # Lists show the order of commits, so they have this variant only together with a plain case or a G1c-process.
        **{name: words for name, words in VISIBILITY_KINDS.items() if name != NONMONOTONIC + PROCESS},
        **cycle_kinds(),
    })

RW_REGISTER = AnomalyModel(
    "transactions of writes to registers and reads of them, with Elle's anomalies",
    rw_register.analyse,
    {
        **_OPTIONS,
        "wfr_keys": "a transaction that read a version of a key and wrote another wrote the later one",
        "sequential_keys": "each process sees the versions of a key in their order",
        "linearizable_keys": "each key is linearizable: versions follow each other in real time",
        "transaction_order": "the field of `ok` completions that holds the database's order of commits as a number, "
                             "such as `transaction_order=commit-ts`; the versions of each key follow it",
        "implied_keys": "what `consistency_models` imply of the three `_keys` options is assumed, and what "
                        "contradicts it counts; the command line does so unless told `no`",
    },
    {
        **_words({"cyclic-versions": register_versions.cyclic_versions}),
        **{name: for_registers(words) for name, words in _words(_SHARED).items()},
        **_words({"internal": rw_register.internal_inconsistencies, "future-read": rw_register.future_reads}),
        **{name: for_registers(words) for name, words in (VISIBILITY_KINDS | cycle_kinds()).items()},
        **register_write_cycles(),
    })
