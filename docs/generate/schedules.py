"""Generates `schedules.md`."""

from docs.generate.markdown import names_in_code, page
from fencepost.nemesis.core.cluster import MODE_WORDS
from fencepost.nemesis.core.failpoints import OFTEN, POINTS
from fencepost.nemesis.core.fields import FIELDS
from fencepost.nemesis.core.targets import ROLE_NEEDS, ROLES
from fencepost.nemesis.kinds import KINDS, Kind
from fencepost.nemesis.kinds.kind import PLANES
from fencepost.nemesis.sequences.catastrophic import CATASTROPHIC_SEQUENCES

_FILE = """\
A schedule is a JSON list of faults, or an object with that list as `faults`, such as a `spec.json`. The object's `mode`
selects the cluster. `fencepost run` uses its [`workload`](operations.md) and `duration`. Other fields are comments, but
settings such as `bug` are refused. [Write a schedule](../protocol/schedules-and-workloads.md) has examples.

```json
[{"kind": "pause", "at_us": 3000000, "duration_us": 9000000, "target": {"role": "active-controller"}}]
```

That is the stored form. A file may also use short forms:

- A time with a unit, without `_us` in the name: `"at": "3s"`, `"offset": "-2s"`.
- A target as text: `"leader orders-0"`, `"node 2"`, `"rack north"`, `"struck first"`, `"broker but first"`.
- A whole fault as a line, which `--fault` and `cluster.run` take too: `"pause active-controller at 3s for 9s"`.

A line is `KIND [TARGET] [FIELD=VALUE ...] [at TIME] [for DURATION]`. Without `at`, the fault begins once the cluster
works. Without `for`, it lasts until the heal. The run is long enough for its faults."""

_FAULTS = """\
Any fault can have these fields. Other fields are refused unless its kind takes them.

- `kind`: see [below](#kinds).
- `at_us`: the time since the start of the run, in microseconds.
- `at_point`: a [failpoint](#failpoints), instead of `at_us`.
- `duration_us`: the fault is undone after this time, or at the heal, when all faults end.
- `until`: a point that ends the fault earlier. If it never occurs, the fault lasts its whole duration, and the verdict
  has a note. Rules with a time limit count from the real end.
- `target`: see [Targets](#targets).
- `name`: a unique name, by which later faults refer to the node that this one hit.
- `asked`: inject the fault even if it destroys the last copy of committed data; otherwise it is skipped then. The
  default is true in hand-written schedules.
- `beyond`: like `asked`, and [fewer rules apply](#beyond-what-is-promised) afterwards.
- `draws`: the number of the random stream for the fault's choices. The default is its position.
- `part_of`: the occurrence of [a plugin's fault](plugins.md#targets-and-faults) that it belongs to.

A fault with `remains` has no duration and outlasts the heal; the other nodes must recover. It applies to servers only.
Unless `asked`, it is skipped if it would leave no majority of the controllers, brokers or ZooKeeper servers."""

_KINDS = """\
The fields are in parentheses, optional ones in brackets. "The end" is the end of the fault. An instant kind needs no
duration. "Opt-in" kinds are generated if `--faults` names them, and most of them also by
[a few default seeds](../development/search.md#what-a-seed-generates).
Kinds, roles and failpoints of another mode are
refused; a migration has all of them. `fencepost faults` prints the real event that each kind stands for."""

_TARGETS = """\
A target is resolved when its fault is injected. If several nodes fit, the fault's random stream chooses one, so a
replay chooses the same. An `asked` fault prefers a running node. `but` excludes the node that the named fault hit.

A network fault on a rack spares the links inside it. After a fault on a rack, `previous` and `struck` mean its server
with the highest id."""

_POINTS = """\
A point is a failpoint, which is a named step in the simulated protocol, or a general event. `fencepost faults points`
lists them all. The fault is injected right after a node reaches the point, before anything else happens.
`at_point` and `until` have these fields:

- `point`: its name.
- `count`: wait for the n-th occurrence. The default is 1.
- `from_us`: ignore earlier occurrences.
- `delay_us`: inject the fault this much later.
- `by`: count only occurrences on the node that the named fault hit.
- `on`: count only on nodes that fit this target.
- `peers`: count only if the other end of the request or message has one of these node ids.
- `after`: count only once the named fault has begun.

The general points are:

- `sent:TYPE`, `received:TYPE`: a message, such as `sent:VoteRequest`.
- `sent:new`: a message of any type, but each kind counts once. The kind is its type, with what the sender has sent or
  observed just before, in the same instant. `by` and `on` fit either end, so `count` walks through a node's exchanges.
- `syncing:FILE`, `synced:FILE`: an fsync begins or ends. `FILE` is `log`, `state` or `any`.
- `observed:NAME`: a node records this observation.
- `fault:began`, `fault:ended`: the fault that `after` names."""

_BEYOND = """\
Committed metadata survives only while a majority of the quorum keeps its disks. An acknowledged record survives only
while an in-sync replica keeps its log. `--faults beyond` generates faults that break such assumptions:"""

_AFTER_BEYOND = """\
Until all servers have recovered, or to the end if committed metadata is gone, violations of rules that depend on what
was destroyed are [losses by design](rules.md#losses-by-design):

- If synced metadata is lost, only the rules marked *local* still apply. For example, a node votes once per epoch,
  rejects old epochs, acknowledges only committed writes, and stops rather than truncate committed data.
- If a partition's records are lost, synced or not, the rules about committed records and offsets no longer apply to it,
  nor to the groups and transactions that rest on it.
- If clocks jump by days, the rules with time limits no longer apply to what needs those nodes.

A fault that destroys nothing durable, such as a power loss of the quorum, changes nothing. `fencepost run` prints which
rules were suspended, from when, and why."""


def render() -> str:
    planes = [
        f"### {plane.capitalize()}\n\n" + "\n".join(_kind_line(kind) for kind in KINDS.values() if kind.plane == plane)
        for plane in PLANES
    ]
    fields = [f"- `{name}` ({field.type.allowed}): {field.meaning}." for name, field in FIELDS.items()]
    roles = [f"`{role}`" + (f" (`{ROLE_NEEDS[role]}`)" if role in ROLE_NEEDS else "") for role in ROLES]
    beyond = [f"- {_effect(sequence)}" for sequence in dict.fromkeys(CATASTROPHIC_SEQUENCES)]
    return page(
        "Schedules",
        _FILE,
        "## Faults",
        _FAULTS,
        "## Kinds",
        _KINDS,
        *planes,
        "## Fields",
        "\n".join(fields),
        "## Targets",
        f"`fencepost faults targets` describes the roles: {', '.join(roles)}.",
        _TARGETS,
        "## Failpoints",
        _POINTS,
        "These failpoints are reached constantly, so choose the moment with `count` or `from_us`: "
        + names_in_code(name for name, point in POINTS.items() if point.often == OFTEN)
        + ".",
        "## Beyond what is promised",
        _BEYOND,
        "\n".join(beyond),
        _AFTER_BEYOND,
    )


def _effect(documented: object) -> str:
    """Return the docstring as one line, without the real event that it stands for."""
    return " ".join((documented.__doc__ or "").partition("Stands for:")[0].split())


def _kind_line(kind: Kind) -> str:
    required = [*(["target"] if kind.has_target else []), *kind.needs]
    fields = ", ".join([*(f"`{name}`" for name in required), *(f"[`{name}`]" for name in kind.may)])
    notes = [
        *([] if kind.lasts else ["Instant."]),
        *(["Opt-in."] if kind.only_if_named else []),
        *([f"Only in {MODE_WORDS[kind.modes[0]]} mode."] if len(kind.modes) == 1 else []),
    ]
    return " ".join([f"- `{kind.name}`" + (f" ({fields}):" if fields else ":"), _effect(type(kind)), *notes])
