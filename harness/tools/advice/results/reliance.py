"""Keeps a row of `advise` from passing if it relies on a fact about the deployment that is false or not known.

The simulation assumes facts, such as that a restarted broker still has its disk. If the user's brokers have no volumes,
the row "a broker crashes" proves nothing, so it gets a *caveat* and is UNKNOWN. It can still pass if the cluster also
survives the loss of that disk.

If several nodes share a machine, the failure of that whole machine is simulated, and counts in the rows that include
it.
"""

from collections.abc import Collection
from dataclasses import replace

from fencepost.checkers.core.verdict import VALID
from fencepost.harness.options.cluster_files.described.facts import Affects, FactName
from fencepost.harness.tools.advice.cluster.deployment import DeploymentFacts
from fencepost.harness.tools.advice.results.rows import (
    EXPIRED_RECORDS,
    EXPIRY,
    FULL_DISK,
    GC_PAUSE,
    LOSING_DISKS,
    LOSING_POWER,
    RANDOM,
    ROWS,
)
from fencepost.harness.tools.advice.results.table import RowResult, Table

#: Row -> the rows in which the same nodes lose their disks. Other rows that stop nodes have no such counterpart.
_WITH_DISK_LOSS = {
    "rolling-restart": ("disk", "controller-disk"),
    "broker": ("disk",),
    "power": ("disk",),
    "full-disk": ("disk",),
    "controller": ("controller-disk",),
    "rack": ("rack-disks",),
    **dict.fromkeys(
        (
            "crash-during-maintenance",
            "power-during-maintenance",
            "disk-during-maintenance",
            "two-nodes",
            "two-nodes-power",
        ),
        ("two-nodes-disk",),
    ),
}
#: These rows stop no node, or already include the loss of its disk.
_AS_SIMULATED = (
    EXPIRY,
    EXPIRED_RECORDS,
    "isolation",
    GC_PAUSE,
    "log-dir",
    "disk",
    "controller-disk",
    "rack-disks",
    "two-nodes-disk",
)
#: The rows in which ZooKeeper servers stop. Operators restart them too in a full restart.
_STOPPING_ZOOKEEPER = frozenset(
    (
        "rolling-restart",
        "controller",
        "rack",
        "two-nodes",
        "two-nodes-power",
        "rack-during-maintenance",
        "full-restart",
        "power-everywhere",
        RANDOM,
    )
)
#: The rows that do not include the loss of the power or the disk of a broker's machine.
_MILDER_THAN_A_MACHINE = ("full-disk", "controller", "controller-disk", RANDOM)
#: If one of these is false, what follows from that is simulated too: the brokers' defaults, or the end of the move.
SIMULATED_IF_FALSE = (FactName.NO_OTHER_TOPICS, FactName.NO_REASSIGNMENT)
#: A fact -> the row whose failure is simulated on a whole machine if the fact is false.
MACHINE_ROWS = {FactName.MACHINES: "power", FactName.DISKS: "disk"}
_AFFECTED: dict[Affects, Collection[str]] = {
    Affects.ALL: ROWS,
    Affects.RACKS: [row for row in ROWS if row.startswith("rack")],
    Affects.FULL_DISKS: [FULL_DISK],
    Affects.CRASHES: ROWS.keys() - {"rolling-restart", "isolation", GC_PAUSE, EXPIRY, EXPIRED_RECORDS},
}


def relying_rows(name: FactName, table: Table) -> Collection[str]:
    """The rows that rely on a fact. A row does not need lasting storage if the loss of those disks is survived."""
    if name in (FactName.STORAGE, FactName.ZOOKEEPER_STORAGE):
        stopping = ROWS if name is FactName.STORAGE else _STOPPING_ZOOKEEPER
        return {row for row in stopping if row not in _AS_SIMULATED and not _survives_disk_loss(row, table)}
    # Every row relies on the remaining facts, such as that ZooKeeper's servers form one ensemble.
    return {FactName.MACHINES: LOSING_POWER, FactName.DISKS: LOSING_DISKS}.get(name, ROWS)


def _survives_disk_loss(row: str, table: Table) -> bool:
    return row in _WITH_DISK_LOSS and all(
        cell in table and table[cell].verdict == VALID for cell in _WITH_DISK_LOSS[row]
    )


def with_facts(table: Table, deployment: DeploymentFacts, of_machines: Table) -> dict[str, RowResult]:
    """Return the table in which no row passes that relies on a false or unverified fact about the deployment.

    of_machines: the failures of whole machines, by row.
    """
    rows = dict(table)
    for name in FactName:
        # `holds` is None if the input does not show the fact, and False if it contradicts it.
        failing = [fact for fact in deployment.failing(name) if fact.holds is None or name not in SIMULATED_IF_FALSE]
        whole = of_machines.get(MACHINE_ROWS.get(name, ""))
        for row in rows.keys() & relying_rows(name, table):
            is_own_row = whole is not None and row == MACHINE_ROWS[name]
            # The other rows include the failure of one machine, so they are at least as bad.
            if whole is not None and (is_own_row or (failing and row not in _MILDER_THAN_A_MACHINE)):
                rows[row] = replace(rows[row], outcomes=(*rows[row].outcomes, *whole.outcomes))
            # A false fact needs no caveat in the row that has simulated its consequence. An unknown one does.
            lacking = [fact for fact in failing if fact.holds is None or not is_own_row]
            if (first := next((fact for fact in lacking if row in _AFFECTED[fact.affects]), None)) is None:
                continue
            caveat = f"it needs the fact {name}, but {first.words}"
            if name is FactName.STAYS_UP:  # a killed process loses nothing that it has written
                rows[row] = replace(rows[row], write_caveats=(*rows[row].write_caveats, caveat))
            else:
                rows[row] = rows[row].with_caveat(caveat)
    return rows
