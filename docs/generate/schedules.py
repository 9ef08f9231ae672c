"""Generates `schedules.md`."""

from docs.generate.markdown import names_in_code, page
from fencepost.nemesis.core.cluster import MODE_WORDS
from fencepost.nemesis.core.failpoints import OFTEN, POINTS
from fencepost.nemesis.core.fields import FIELDS
from fencepost.nemesis.core.targets import ROLE_NEEDS, ROLES
from fencepost.nemesis.kinds import KINDS, Kind
from fencepost.nemesis.kinds.kind import PLANES
from fencepost.nemesis.schedule.lines import GRAMMAR
from fencepost.nemesis.sequences.catastrophic import CATASTROPHIC_SEQUENCES

_LINES = f"""\
A *schedule* lists the faults to inject in a run. For an introduction, see
[Write a schedule](../protocol/schedules-and-workloads.md).

## Lines

`--fault`, schedule files and `cluster.run` take a fault as one line. `fencepost faults` has an example of each kind.

```text
{GRAMMAR}
```

- Each word has a meaning, or the line is refused. `the controller` is the active one, and `controller` is any.
- Without `from` or `to`, a network fault hits the links to all other nodes. A set that is cut off stays connected
  internally. A minority is the largest one.
- With `every`, `for` is the length of one occurrence, by default half the interval. Each occurrence chooses its nodes
  and draws its times again. Procedures, applications and stepwise tests have no fixed end, so they need `N times`.
- The cluster is up after 2 s, or with Kafka's or your files' timeouts after 20 s. With files and no `--profile`, a
  given duration shortens that to its first quarter or 5 s, and down to 2 s if the lines need that to fit.
  `restart` is a `shutdown` of that length, and
  `rolling-restart` takes half as much again per node.
- A line that reaches fewer nodes than it names makes the run UNKNOWN.

All faults end at the *heal*, so that the cluster can recover. `run`, `campaign` and `cluster.run` postpone the heal
until each written fault is complete. If you give a duration that is too short, a line is refused. An object then ends
at the heal, and a note says that it was cut short. So does any fault whose failpoint is reached too late."""

_FILE = """\
A schedule file is a JSON list of lines or objects:

```json
[{"kind": "pause", "at_us": 3000000, "duration_us": 9000000, "target": {"role": "active-controller"}}]
```

Fencepost saves faults in that form. In your own files, you can also use these shorter forms:

- Write a time with a unit, and drop `_us` from the field name: `"at": "3s"`, `"offset": "-2s"`.
- Write a target as text: `"leader orders-0"`, `"node 2"`, `"rack north"`. If an earlier fault is named `first`, then
  `"struck first"` is the node that it hit, and `"broker but first"` is any other broker.
- Write sets and ranges as in a line: `"target": "2 controllers"`, `"duration": "1s..30s"`.
- `"duration": "until-healed"` is the same as a line without `for`.

A schedule file can also be a JSON object with the list in its `faults` field, like the `spec.json` of a saved run. The
object's `mode` field selects the type of cluster, and `fencepost run` also uses its [`workload`](operations.md) and
`duration`. Fields such as `about`, `comment` and `description` are comments, as is one that begins
with `_`, `#`, `$` or `//`. Any other field is refused, such as `bug` or `seed`.

A file whose name does not end in `.json` may instead have one [line](#lines) for each fault. There, `#` begins a
comment. A schedule has at most 512 MiB."""

_FAULTS = """\
Every fault accepts the following fields. Any other field is an error, unless the fault's [kind](#kinds) lists it.

- `kind`: the [kind of fault](#kinds).
- `at_us`: when the fault begins, in microseconds since the start of the run.
- `at_point`: a [failpoint](#failpoints) that triggers the fault, instead of `at_us`.
- `duration_us`: how long the fault lasts. It ends earlier if the heal comes first.
- `until`: a failpoint that ends the fault early. If it is never reached, the fault lasts its full duration, and the
  output has a note. Checks with a time limit measure from the fault's actual end.
- `every_us`, `repeats`: the interval and the number of occurrences, at most 1,000.
- `up_to`: the upper end of each range, by field. A stored run has the drawn times, and a fault for each occurrence.
- `target`: the [node to hit](#targets).
- `name`: a unique name, so that later faults can refer to the node that this fault hit.
- `asked`: if true, the fault is injected even if it destroys the last copy of committed data. If false, it is skipped
  in that situation. The default is true in schedules that you write.
- `beyond`: like `asked`, but [fewer rules are checked](#beyond-what-is-promised) after the fault.
- `draws`: selects the stream of random numbers for the fault's choices, such as which broker to hit. The default is the
  fault's position in the schedule.
- `part_of`: if [a plugin's fault](plugins.md#targets-and-faults) generated this fault, its name and occurrence, such as
  `double_crash/2`.

Some kinds accept `remains`, which makes a fault on a server permanent. Such a fault has no duration and continues after
the heal, so the other nodes must recover without that server. Unless `asked` is true, the fault is skipped if it would
leave no majority of the controllers, brokers or ZooKeeper servers."""

_KINDS = """\
Each entry below lists the [fields](#fields) of that kind in parentheses, with optional fields in brackets. The entries
use these terms:

- **At the end** means when the fault ends.
- An **instant** fault needs no duration.
- An **opt-in** kind is generated at random if you name it in `--faults`. Most opt-in kinds also occur in
  [a few runs of a default campaign](../development/search.md#what-a-seed-generates).

Some kinds, targets and failpoints exist only in KRaft mode or only in ZooKeeper mode, and are an error in the other
mode. A migration supports all of them. To see which real-world event each kind simulates, run `fencepost faults`."""

_TARGETS = """\
Fencepost chooses the node at the moment when it injects the fault. If several nodes have the role, it picks one at
random, and picks the same one in a replay. A fault with `asked` prefers a node that is running. To exclude the node
that an earlier fault hit, add `but` with that fault's name. A set has `count` (a number, `all`, `majority` or
`minority`), or `and` with a list of further targets.

A network fault on a rack does not affect the links inside the rack. After a fault on a rack or a set, `previous` and
`struck` refer to its node with the highest id."""

_POINTS = """\
A fault can begin or end at a *point* instead of a fixed time. A point is either a *failpoint*, which is a named step in
the simulated protocol, or a general event such as a message. `fencepost faults points` lists them all. The fault is
injected as soon as a node reaches the point, before anything else happens.

`at_point` and `until` are objects with these fields:

- `point`: the name of the point.
- `count`: wait for the n-th occurrence of the point. The default is 1.
- `from_us`: ignore occurrences before this time.
- `delay_us`: wait this long after the point is reached.
- `by`: the name of an earlier fault. Count only occurrences on the node that it hit.
- `on`: a target. Count only occurrences on nodes that match it.
- `peers`: a list of node ids. Count only requests or messages whose other end is one of these nodes.
- `after`: the name of another fault. Start counting when that fault begins.

These general events can be used as points:

- `sent:TYPE`, `received:TYPE`: a node sends or receives a message of that type, as in `sent:VoteRequest`.
- `sent:new`: a node sends a message unlike any that was counted before. Two messages are alike if they have the same
  type, and their senders sent or observed the same thing just before, in the same instant. `by` and `on` match either
  the sender or the receiver, so raising `count` steps through the different exchanges of a node.
- `sent:rare`: a node sends a message with a purpose that it has had less than three times in the last 10 s. A purpose
  is the type, the error, and what the message does, such as a write to one kind of znode.
- `syncing:FILE`, `synced:FILE`: an fsync begins or ends. `FILE` is `log`, `state` or `any`.
- `observed:NAME`: a node records the event `NAME` in the [history](history-format.md).
- `fault:began`, `fault:ended`: the fault named in `after` begins or ends."""

_BEYOND = """\
Kafka promises to keep committed metadata only while a majority of the quorum keeps its disks, and an acknowledged
record only while an in-sync replica keeps its log. To test what happens when such assumptions fail, use
`--faults beyond`. It generates these faults:"""

_AFTER_BEYOND = """\
After such a fault, Fencepost suspends the rules that depend on what the fault destroyed. Breaking one of them is
reported as a [loss by design](rules.md#losses-by-design), and does not fail the run:

- If synced metadata is lost, only the [rules](rules.md) marked *local* still apply. For example, a node must still vote
  once per epoch, reject old epochs, acknowledge only committed writes, and stop rather than truncate committed data.
- If a partition loses records, synced or not, the rules about committed records and offsets are suspended for that
  partition, and for the groups and transactions that depend on it.
- If clocks jump by days, the rules with time limits are suspended for anything that depends on the affected nodes.

The rules apply again once all servers have recovered. If committed metadata was lost, they stay suspended for the rest
of the run. `fencepost run` prints which rules were suspended, from when, and why.

A fault that destroys no durable data, such as a power loss of the whole quorum, suspends no rules."""

_OF_PLANE = {"administration": "A request is retried through other brokers, as by Kafka's admin client.\n\n"}


def render() -> str:
    planes = [
        f"### {plane.capitalize()}\n\n{_OF_PLANE.get(plane, '')}"
        + "\n".join(_kind_line(kind) for kind in KINDS.values() if kind.plane == plane)
        for plane in PLANES
    ]
    fields = [f"- `{name}` ({field.type.allowed}): {field.meaning}." for name, field in FIELDS.items()]
    roles = [f"`{role}`" + (f" (`{ROLE_NEEDS[role]}`)" if role in ROLE_NEEDS else "") for role in ROLES]
    beyond = [f"- {_effect(sequence)}" for sequence in dict.fromkeys(CATASTROPHIC_SEQUENCES)]
    return page(
        "Schedules",
        _LINES,
        "## Files",
        _FILE,
        "## Faults",
        _FAULTS,
        "## Kinds",
        _KINDS,
        *planes,
        "## Fields",
        "These fields apply only to the kinds that list them. The allowed values are in parentheses.",
        "\n".join(fields),
        "## Targets",
        "A target selects a node by its role. `fencepost faults targets` describes each role. Some roles need another "
        f"field, shown here in parentheses: {', '.join(roles)}.",
        _TARGETS,
        "## Failpoints",
        _POINTS,
        "Nodes reach the following failpoints very often, so use `count` or `from_us` to select one occurrence: "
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
