"""Jepsen's bank: transfers move money between accounts, and reads of all accounts must always show the same sum.

    read() -> {0: 10, 1: 10}, transfer(from 0 to 1: 4), read() -> {0: 6, 1: 14}        allowed
    read() -> {0: 10, 1: 10}, transfer(from 0 to 1: 4), read() -> {0: 6, 1: 15}        wrong-total: 21, not 20

A value is a map of accounts to balances, or a vector with the balances of the accounts 0, 1 and so on.
Snapshot isolation keeps the sum; read committed does not.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator
from functools import partial
from typing import Any

from fencepost.checkers.anomalies.function_names import READS, Functions, wrong_shape
from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel, AnomalyReport
from fencepost.checkers.anomalies.workloads.findings import (
    EMPTY_READS,
    NO_READ,
    Check,
    as_map,
    group_by_key,
    listed,
    named,
    run_rule,
)
from fencepost.checkers.core.budget import Budget, paced
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.checkers.linearizability.models.reading import done, hashable
from fencepost.histories.pairing import OK, Call

_FUNCTIONS = Functions(
    "a bank", {"read": (*READS, "read-all", "balances"), "transfer": ()}, negative_answers=EMPTY_READS
)

type _Balances = dict[Any, int | None]


def analyse(
    calls: Iterable[Call],
    *,
    total_amount: int | None = None,
    allow_negative_balances: bool = False,
    budget: Budget | None = None,
) -> AnomalyReport:
    """Find the reads whose balances are impossible.

    total_amount: the sum of all balances. If None, the first read sets it, and a second read is needed.
    allow_negative_balances: whether an account may be overdrawn.

    Raises HistoryError if a read is not a map or a vector of integers.
    """
    return run_rule(partial(_findings, total_amount, allow_negative_balances), _FUNCTIONS, calls, budget)


def _findings(total: int | None, overdrawn: bool, calls: list[Call], check: Check) -> Iterator[Anomaly]:
    for own in group_by_key(calls):
        reads = [(call, _balances(call)) for call in check.returned(own, "read")]
        if not reads:
            check.evidence.gap(NO_READ)
            continue
        first, balances = next((read for read in reads if read[1]), reads[0])
        due = total
        because = "total_amount is"
        if due is None:
            due = sum(balance or 0 for balance in balances.values())
            because = f"{named(first)} read"
        for call, found in paced(reads, check.spend):
            check.evidence.check("reads")
            yield from _wrong(call, found, balances, due, because, overdrawn)
        if total is None and len(reads) == 1:
            check.evidence.gap(
                "only one read returned, so its total was compared with nothing: give --option total_amount=N"
            )
        elif not any(any(found.values()) for _, found in reads):
            check.evidence.gap("nothing was tested: no read shows any money")
        elif all(found == balances for _, found in reads) and _moves_money(own, reads[0][0], reads[-1][0]):
            check.evidence.gap(
                "transfers were acknowledged, but every read shows the same balances: the transfers may be lost"
            )


def _balances(call: Call) -> _Balances:
    found = as_map(call.result)
    if found is None or not all(balance is None or type(balance) is int for balance in found.values()):
        raise wrong_shape(
            call, "give a map of accounts to balances, or a vector of balances, in whole numbers", call.result
        )
    return found


def _moves_money(calls: list[Call], first: Call, last: Call) -> bool:
    """Whether the acknowledged transfers between two reads change some balance. Only {from, to, amount} is read."""
    change = Counter[Hashable]()
    for call in calls:
        if call.f == "transfer" and call.type == OK and (first.ret or 0) < call.call and (call.ret or 0) < last.call:
            transfer = done(call)
            if isinstance(transfer, dict) and type(transfer.get("amount")) is int:
                change[hashable(transfer.get("from"))] -= transfer["amount"]
                change[hashable(transfer.get("to"))] += transfer["amount"]
    return any(change.values())


def _wrong(
    call: Call, found: _Balances, accounts: _Balances, due: int, because: str, overdrawn: bool
) -> Iterator[Anomaly]:
    """Yield the first of Jepsen's four bank anomalies that this read has."""
    data = {"balances": plain_value(found)}
    unexpected = [account for account in found if account not in accounts]
    unknown = [account for account, balance in found.items() if balance is None]
    total = sum(balance or 0 for balance in found.values())
    negative = {account: balance for account, balance in found.items() if (balance or 0) < 0}
    if unexpected:
        yield Anomaly(
            "unexpected-key", f"{named(call)} read unknown accounts: {listed(unexpected)}", (call.index,), data
        )
    elif unknown:
        yield Anomaly("nil-balance", f"{named(call)} read nil in accounts {listed(unknown)}", (call.index,), data)
    elif total != due:
        yield Anomaly(
            "wrong-total",
            f"{named(call)} read a total of {total}, but {because} {due}: transfers must keep the sum",
            (call.index,),
            {**data, "total": total, "expected": due},
        )
    elif isinstance(call.result, list | tuple) and len(found) < len(accounts):
        message = f"{named(call)} read only {len(found)} of {len(accounts)} balances"
        yield Anomaly("nil-balance", message, (call.index,), data)
    elif negative and not overdrawn:
        yield Anomaly(
            "negative-value",
            f"{named(call)} read overdrawn accounts: "
            f"{', '.join(f'{account} holds {balance}' for account, balance in negative.items())}",
            (call.index,),
            data,
        )


MODEL = AnomalyModel(
    "transfers between accounts, whose total must not change (Jepsen's bank)",
    analyse,
    options={
        "total_amount": "the sum of all balances (default: that of the first read)",
        "allow_negative_balances": "accounts may be overdrawn",
    },
    kinds={
        "wrong-total": "A read of all accounts shows a different sum.",
        "negative-value": "An account is overdrawn.",
        "nil-balance": "An account's balance is null, or is missing from a vector of balances.",
        "unexpected-key": "A read shows an account that the first read did not.",
    },
    functions=_FUNCTIONS,
)
