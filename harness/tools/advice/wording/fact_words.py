"""The facts of a deployment in words: what is wrong or missing, and what is assumed.

A fact's `holds` is True, False, or None if the input does not show it. A false fact becomes an action, an unknown one a
question, and both name the `--assume` that overrides them. For the facts of SIMULATED_IF_FALSE no action is needed,
because `advise` then simulates the consequence too.
"""

from typing import NamedTuple

from fencepost.harness.options.cluster_files.described.facts import Fact, FactName
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.tools.advice.cluster.deployment import DeploymentFacts
from fencepost.harness.tools.advice.results.reliance import SIMULATED_IF_FALSE
from fencepost.harness.tools.advice.wording.sentence import Sentence


class FactWording(NamedTuple):
    """The phrases for one fact."""

    meaning: str
    #: Its name in the line of assumptions.
    short: str
    #: What to do if it is false.
    action: str = ""
    #: What the first line says if it is false.
    problem: str = ""


_NOT_LASTING = "a restart or a new container can erase a node's data"
WORDING = {
    FactName.ALL_READ: FactWording("nothing else in the input changes the cluster", "unread input changes nothing"),
    FactName.GUESSES: FactWording("what the input leaves open is as it was guessed", "the guesses are right"),
    FactName.STAYS_UP: FactWording(
        "no memory limit or probe kills a node that works",
        "nodes stay up",
        "Fit the heap",
        "nodes get killed when their heap grows",
    ),
    FactName.CLUSTER: FactWording(
        "the nodes form one cluster", "one cluster", "Form one cluster", "the nodes are not one cluster"
    ),
    FactName.ENSEMBLE: FactWording(
        "the ZooKeeper servers form one ensemble",
        "one ensemble",
        "Form one ensemble",
        "the ZooKeeper servers are not one ensemble",
    ),
    FactName.STORAGE: FactWording(
        "the folders of brokers and controllers survive a restart",
        "lasting disks",
        "Use persistent storage",
        _NOT_LASTING,
    ),
    FactName.ZOOKEEPER_STORAGE: FactWording(
        "ZooKeeper's dataDir and dataLogDir survive a restart", "lasting disks", "Use persistent storage", _NOT_LASTING
    ),
    FactName.MACHINES: FactWording(
        "no two brokers, and no two members of the quorum, share a machine",
        "separate machines",
        "Use separate machines",
        "several nodes fail with one machine",
    ),
    FactName.DISKS: FactWording(
        "no two of them share a disk", "separate disks", "Use separate disks", "several nodes fail with one disk"
    ),
    FactName.PARTITIONS_FIT: FactWording("the disks hold all partitions at their limits", "the partitions fit"),
    FactName.NO_OTHER_TOPICS: FactWording("no topic can appear besides those that are described", "no other topics"),
    FactName.NO_REASSIGNMENT: FactWording("no reassignment is taking replicas away", "no reassignment"),
}


def faults(deployment: DeploymentFacts) -> list[Fact]:
    """The facts that are false and call for a change, the gravest first."""
    return [fact for fact in _worth_naming(deployment) if fact.holds is False and fact.name not in SIMULATED_IF_FALSE]


def _worth_naming(deployment: DeploymentFacts) -> list[Fact]:
    """Return the facts to report. One about shared disks is left out if its remedy also separates the machines."""
    remedies = {fact.remedy for fact in deployment.facts if fact.name is FactName.MACHINES}
    return [fact for fact in deployment.facts if fact.name is not FactName.DISKS or fact.remedy not in remedies]


def fault_lines(deployment: DeploymentFacts) -> list[Sentence]:
    """A sentence for each fact that is false."""
    return [_advice(WORDING[fact.name].action, [fact]) for fact in faults(deployment)]


def question_lines(deployment: DeploymentFacts) -> list[Sentence]:
    """A sentence for each fact without a source. Facts that the same input would show share one."""
    names: dict[tuple[str, str, tuple[str, ...]], list[Fact]] = {}
    for fact in _worth_naming(deployment):
        if fact.holds is None:
            names.setdefault((fact.origin, fact.remedy, fact.nodes), []).append(fact)
    return [_advice("Not known", alike) for alike in names.values()]


def _advice(start: str, alike: list[Fact]) -> Sentence:
    fact, names = alike[0], ",".join(dict.fromkeys(fact.name for fact in alike))
    finding, where = f"{start}: {_brief(fact)}", f" ({fact.origin})" if fact.origin else ""
    return Sentence(f"{finding}; {fact.remedy}{where}, or --assume {names}", f"{finding}{where}; or --assume {names}")


def _brief(fact: Fact) -> str:
    return fact.about(some(fact.nodes)).words


def fact_notes(deployment: DeploymentFacts) -> list[str]:
    """Say what else is assessed because a fact is false."""
    return [
        f"{_brief(fact)}, so "
        + (
            "that is assessed too"
            if fact.name is FactName.NO_REASSIGNMENT
            else f"the defaults count too, unless you --assume {fact.name}"
        )
        for fact in deployment.facts
        if fact.holds is False and fact.name in SIMULATED_IF_FALSE
    ]


def assumed_line(deployment: DeploymentFacts) -> str:
    """Name all assumptions about the deployment, in a few words each."""
    names = [fact.name for fact in deployment.facts if fact.is_assumed]
    words = [WORDING[name].short for name in names if name is not FactName.DISKS or FactName.MACHINES not in names]
    if deployment.facts and all(fact.name is not FactName.NO_OTHER_TOPICS for fact in deployment.facts):
        words.append("topics use the defaults")
    return ", ".join(dict.fromkeys(words))


def fact_lines(deployment: DeploymentFacts) -> list[tuple[str, str]]:
    """Return (state, sentence) for every fact, with its source."""
    states = {True: "holds", False: "FALSE", None: "UNKNOWN"}
    return [
        (
            "assumed" if fact.is_assumed else states[fact.holds],
            f"{fact.name}: {fact.words} ({fact.origin or f'source: {fact.source}'})",
        )
        for fact in deployment.facts
    ]
