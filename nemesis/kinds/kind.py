"""The base class of all kinds of fault, and the state of one injected fault.

To add a kind:

1. Write a subclass of `Kind` with the decorator `@kind` in one of the modules of this package. A new module must be
   imported in `__init__`. Set `name`, `example` and `description`, and implement `inject` and `undo`. `ProcessKind` and
   `LinkKind` already do most of this; `failures.FullQueue` is a short example.
2. Give the class a docstring, which goes into the reference. Its last paragraph must begin with "Stands for:" and name
   the real event; `fencepost faults` prints that after the first sentence, which gives the effect.
3. Add a row to `TRAITS_BY_PLANE` in `histories/fault_traits.py`. Checkers, reports and real clusters read it.
4. Test it in `tests/nemesis/kinds`. A network, process or clock kind needs a row in `LASTING` of `test_repeated.py`.
5. Run `make docs`.

That is all if the methods of `Cluster` and the existing fields are enough. Otherwise:

- A new field needs an entry in `core.fields.FIELDS` and an attribute of `core.faults.Fault`. If the field is required,
  return it from `random_fields`.
- A new action needs a method in `core.cluster.Cluster` and in `model.cluster.simulated_cluster`. Also implement it in
  `harness.engines.servers.cluster`, or give the kind the trait SIMULATION_ONLY. `FakeCluster` may need it too.

A new kind joins the default schedules, which changes the faults of existing seeds. `only_if_named = True` avoids that.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, ClassVar, Protocol

from fencepost.histories.fault_traits import TRAITS, TRAITS_BY_PLANE, Trait
from fencepost.histories.modes import Mode
from fencepost.histories.workload import Op
from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.fields import FIELDS
from fencepost.nemesis.core.targets import Occurrence, RandomSource, TargetBindings, resolve_all, resolve_set

#: The parts of a cluster that faults affect, the mildest first.
PLANES = tuple(TRAITS_BY_PLANE)
#: The planes whose faults only real clients meet. Their target is optional.
CLIENT_PLANES = ("protocol", "dependency")
#: The `example_options` of a kind that needs a real application.
FOR_APPLICATIONS = "`fencepost exec`, in a --schedule file"

_RETRIED = Op(retry=True)

#: A directed link: source, destination.
type Link = tuple[int, int]


class Nodes(Protocol):
    """The ids of a cluster's nodes by their type, before or during a run."""

    @property
    def brokers(self) -> Collection[int]: ...
    @property
    def controllers(self) -> Collection[int]: ...
    @property
    def zookeepers(self) -> Collection[int]: ...
    @property
    def client_ids(self) -> Collection[int]: ...


class Injection:
    """The state of one injected fault. Each `Kind` has only one instance, so it keeps all state here.

    node: the target; None for a kind without one.
    nodes: the target as a list, or all servers of a rack if the kind `hits_together`.
    occurrence: where the fault's point was reached.
    links: the links that the fault affects.
    remaining, state: a list and a number for the kind's own use, such as the nodes that it has yet to restart.
    is_injected: the fault was recorded as injected, not as skipped.
    is_over: the fault has ended.
    end_early: ends the fault now, as its `until` would.
    """

    end_early: Callable[[], None]

    def __init__(
        self,
        cluster: Cluster,
        index: int,
        fault: Fault,
        rng: RandomSource,
        bindings: TargetBindings,
        holds: dict[tuple[str, int], int],
    ) -> None:
        self.cluster = cluster
        self.index = index
        self.fault = fault
        self.rng = rng
        self.node: int | None = None
        self.nodes: list[int] = []
        self.occurrence = Occurrence()
        self.links: list[Link] = []
        self.remaining: list[int] = []
        self.state = 0
        self.is_over = False
        self.is_injected = False
        self._bindings = bindings
        self._holds = holds

    @property
    def target(self) -> int:
        """The target node. Only for kinds that have one."""
        assert self.node is not None
        return self.node

    def resolve(self, target: Any) -> list[int]:
        """Return the nodes that a target means now: one node, all servers of a rack, or none."""
        return resolve_all(target, self.cluster, self.rng, self._bindings, self.fault.may_destroy_data)

    def resolve_others(self, target: Mapping[str, Any]) -> list[int]:
        """Like `resolve`, but avoid the fault's own nodes where there is a choice."""
        return resolve_set(target, self.cluster, self.rng, self._bindings, self.nodes)

    def why_not_destroy(self, log: str | None) -> str | None:
        """Return why the target's `log` (None: its whole disk) must not be destroyed, or None if it may be.

        It may be destroyed if other nodes hold the committed data, or if the fault is `asked` or `beyond`.
        """
        return None if self.fault.may_destroy_data else self.cluster.last_copy_on(self.target, log)

    def hold(self, what: str, node: int) -> None:
        """Count this fault among those that keep the node in the condition `what`, such as paused."""
        self._holds[what, node] = self._holds.get((what, node), 0) + 1

    def release(self, what: str, node: int) -> bool:
        """Undo `hold`. Return True if no other fault keeps the node in that condition."""
        self._holds[what, node] -= 1
        return self._holds[what, node] == 0

    def request(self, operation: Op) -> None:
        """Make the operator send a request. Like Kafka's admin client, it tries other brokers until it times out."""
        self.cluster.administer(operation | _RETRIED)

    def withdraw(self, operation: Op) -> None:
        """Cancel a `request`, unless the operator has begun it."""
        self.cluster.withdraw(operation | _RETRIED)

    def after(self, delay_us: int, step: Callable[[Injection], None]) -> None:
        """Call `step` after `delay_us`, unless the fault has ended by then."""
        self.cluster.schedule(delay_us, self._step, step)

    def _step(self, step: Callable[[Injection], None]) -> None:
        if not self.is_over:
            step(self)

    def record(self, nodes: Sequence[int], links: Sequence[Link] | None = None, **more: Any) -> None:
        """Record in the history that the fault hits `nodes`. Later faults can then refer to its target."""
        fault = self.fault
        if self.node is not None:
            self._bindings.previous = self.node
            if fault.name is not None:
                self._bindings.named[fault.name] = self.node
        value: dict[str, Any] = {
            "fault": self.index,
            "nodes": list(nodes),
            "duration_us": fault.duration_us,
            "target": dict(fault.target),
        }
        if fault.at_point is not None:
            value["point"] = fault.at_point.point
        if links is not None:
            value["links"] = [list(link) for link in links]
        for name, field in FIELDS.items():
            if field.recorded and getattr(fault, name) is not None:
                value[name] = getattr(fault, name)
        value.update(self._force_flags())
        value.update(more)
        self.is_injected = True
        self.cluster.recorder.fault(self.cluster.now_us, fault.kind, nodes[0] if len(nodes) == 1 else None, value)

    def _force_flags(self) -> dict[str, bool]:
        return {name: True for name in ("asked", "beyond") if getattr(self.fault, name)}

    def skip(self, why: str) -> None:
        """Record in the history that the fault is skipped, and why."""
        value = {"fault": self.index, "nodes": [], **self._force_flags()}
        self.cluster.recorder.fault(self.cluster.now_us, self.fault.kind, None, value, why)


class Kind:
    """A kind of fault.

    name: the name in schedules.
    example: a line with this kind that runs on the default cluster, for `fencepost faults` and error messages.
    plane: what it affects, one of `PLANES`. This is its heading in the reference.
    needs, may: the required and the optional fields, besides those of every fault.
    ignores: fields that are accepted and have no effect, so that a fault sequence can choose among several kinds.
    has_target: False for a kind that affects the whole cluster.
    default_target: the target if the fault has none; None makes the target required.
    modes: the cluster modes that support it.
    only_if_named: it is generated only if `--faults`, or the feature of a default seed, names it.
    hits_together: on a rack it is injected once for all servers, not once for each.
    heal_rank: at the heal, kinds with a lower rank are undone first.
    milder: a simpler kind that shrinking tries in its place. It must not need a field that this kind lacks.
    description: the words for it in the explanation of a violation. `{nodes}`, `{others}` and the names of recorded
    fields are placeholders. The time is appended.
    """

    name: ClassVar[str]
    example: ClassVar[str]
    plane: ClassVar[str]
    needs: ClassVar[tuple[str, ...]] = ()
    may: ClassVar[tuple[str, ...]] = ()
    ignores: ClassVar[tuple[str, ...]] = ()
    has_target: ClassVar[bool] = True
    default_target: ClassVar[Mapping[str, Any] | None] = None
    modes: ClassVar[tuple[Mode, ...]] = ("kraft", "zk")
    only_if_named: ClassVar[bool] = False
    hits_together: ClassVar[bool] = False
    heal_rank: ClassVar[int] = 2
    milder: ClassVar[str | None] = None
    description: ClassVar[str | None] = None

    @property
    def traits(self) -> Trait:
        """The kind's row in `fencepost.histories.fault_traits.TRAITS`."""
        return TRAITS[self.name]

    @property
    def lasts(self) -> bool:
        """Whether a fault of this kind has a duration."""
        return Trait.INSTANT not in self.traits

    @property
    def example_options(self) -> str:
        """The options that a run of `example` needs."""
        if self.plane in CLIENT_PLANES:
            return FOR_APPLICATIONS
        return "" if "kraft" in self.modes else f"--mode {self.modes[0]}"

    def lacking(self, fields: Mapping[str, Any]) -> list[str]:
        """Return the required fields that are not among these. `other` can take the place of `others`."""
        return [name for name in self.needs if name not in fields and not (name == "others" and "other" in fields)]

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        """Return random values of the kind's own fields, for a generated schedule.

        The result may also have `duration_us` or `target`, which then replace the generator's choice.
        """
        return {}

    def refusal(self, fields: Mapping[str, Any]) -> str | None:
        """Return why this combination of well-formed fields is not allowed, or None."""
        return None

    def trigger_refusal(self, trigger: Trigger | None) -> str | None:
        """Return why a fault of this kind cannot begin at this trigger (None: at a fixed time), or None."""
        return None

    def applies_to(self, cluster: Nodes, node: int) -> bool:
        """Return whether the kind can hit this node. A fault on a rack leaves the others out."""
        return True

    def inject(self, injection: Injection) -> None:
        """Call `injection.record` and apply the fault, or call `injection.skip`."""
        raise NotImplementedError

    def undo(self, injection: Injection) -> None:
        """Undo the fault, at its end or at the heal."""

    def reapply(self, injection: Injection) -> None:
        """Restore a fault that `remains` after the heal, in case another fault has undone its effect."""


#: The kinds registered so far, by name. Use `fencepost.nemesis.kinds.KINDS`, which is complete.
DEFINED: dict[str, Kind] = {}


def kind[K: type[Kind]](cls: K) -> K:
    """Register a kind. Raises LookupError if it has no row in the table of traits."""
    assert cls.name not in DEFINED, cls.name
    if cls.name not in TRAITS:
        raise LookupError(
            f'the kind {cls.name} has no traits; add the row `"{cls.name}": Trait.NONE,` to TRAITS_BY_PLANE in '
            "histories/fault_traits.py, with the traits that apply in place of NONE"
        )
    DEFINED[cls.name] = cls()
    return cls


def servers(cluster: Cluster) -> list[int]:
    """Return the ids of all nodes that are not clients, sorted."""
    return sorted({*cluster.controllers, *cluster.brokers, *cluster.zookeepers})
