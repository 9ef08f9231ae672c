"""Generates `releases.md`."""

from docs.generate.markdown import page, table
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.bugs.affected import KNOWN_RELEASES
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.configuration.effective import AS_CONFIGURED
from fencepost.model.configuration.known import definitions
from fencepost.model.configuration.releases import TABLE, Release

_CHOICE = f"""\
`--kafka-version` chooses the release that the simulated cluster behaves as, and the result names it. It is an option of
`run`, `campaign`, `soak`, `bugs hunt`, `compare`, `advise`, `exec`, `cluster` and `client`, a key of `fencepost.toml`,
and the argument `kafka_version` of the markers and of `LiveCluster`. 4.3 means 4.3.0; a patch number decides only which
flaws and fixes the release has.

```sh
fencepost exec --kafka-version 4.4 -- python app.py
```

Without it, the release is the nearest to that of your [cluster files](cluster-files.md), if they show one. Otherwise
real clients meet 4.1, and simulated ones 4.0, or 4.4 in most generated seeds. On ZooKeeper it is 3.9. A stored run
keeps its release, and one that names none keeps the defaults that it was run with.

Another release is refused. Only `advise` takes any, and simulates the nearest. `real` and `--real-kafka` start any
from 2.4 on. Without a patch number, they take the first, or 3.9.1. A run says so if its release is later than those
whose fixes Fencepost knows: {", ".join(KNOWN_RELEASES)}."""
_LIMITS = """\
A release decides the defaults and features above, the [versions of requests](requests.md), and which settings of topics
and groups are valid. Share groups work from 4.1 on,
where a real cluster has them only as a preview. Streams groups are not modelled.
`make conformance` compares the table with the jars of each release."""
_BEHAVIOURS = """\
## Changes of behaviour

These come from a model-labelled comparison of the controller's partition changes, broker registration and Raft
elections from 3.9.0 to 4.4.0. The model has each change that is marked as simulated, with or without `--as-released`.
Changes that fix a flaw are in the [table of flaws](bugs.md#flaws-of-current-releases)."""
_MODELS = """\
## As released or repaired

| Option | The model | A failure means |
| --- | --- | --- |
| `--repaired`, the default | has fixes for most [known flaws](bugs.md#flaws-of-current-releases) | a risky setting, \
or something new |
| `--as-released` | has those of the release's servers, and of the ZooKeeper that it ships | mostly a known flaw, \
which is named |

They are options of `run`, `campaign` and `soak`; the marker `fencepost` takes `as_released=True`.
The `engine` or `model` line of a
result says which was tested. `exec`, `client`, `advise` and `compare` use the repaired model.

- No setting changes, so a flaw that your settings rule out stays idle. Bugs of clients stay off.
- Without a named release, the flaws are those of 4.0.0, or on ZooKeeper 3.9.0.
- `spec.json` lists the `flaws`. A stored run keeps them, unless you give one of these options or another release.
- `run` tests as released by itself if it has a hand-written or example schedule, no `--bug`, and one of the releases
  above from an option or a cluster file. A failure that needs a flaw which only the model shows is then UNKNOWN.

### A campaign as released

The first line counts the runs that broke a
[guarantee](../results/verdicts.md#guarantees-and-mechanisms), and those that broke only an internal rule. The rules
that no known flaw explains follow first, and only their runs are shrunk. The others are grouped by setting.
Each known flaw has one line, with its worst rule and a seed, and `--verbose` lists all its rules.
The counts are no rates in production. `--json` has them under `broken`.

Both kinds of run are INVALID, and some flaws need no fault: in 4.1.0, deleting a topic that a share group reads
triggers KAFKA-19695. To use the campaign as a gate, accept the flaws that you cannot avoid:

```sh
fencepost campaign --as-released --kafka-version 4.4 --accept known
fencepost campaign --as-released --kafka-version 4.4 --accept ISR-EQUAL-EPOCH,COMPACTED-EPOCH-START
```

An accepted run counts for [what lies outside its damage](real-servers.md#known-flaws), and the summary still shows its
harm. In the model, a run is accepted only if all of this holds:

- Each rule that it broke was traced to accepted flaws or their damage, in this very run, and no checker has crashed.
- None of these rules breaks without those flaws, or with three other seeds of the repaired model.
- If it has a `--bug`, a plugin's change or other flaws, then the accepted flaws alone break the same rules on the same
  partitions and groups.

So a run in which a flaw merely could be the cause still fails, and the `doubtful` line names it. Each failing run costs
at least six more.

### How a flaw is named

A flaw is first [recognised by what it predicts](real-servers.md#known-flaws), as on whole Kafka, unless the run has a
`--bug` or a change. Of the remaining rules, the worst is traced first.
Only flaws whose code acted in the run are considered. If one is known to break
the rule and does so alone, and the repaired model does not, it is named. Otherwise the run is shrunk for up to 100
runs, and then flaws are left out for as long as the rule still breaks. If none or more than three remain, no flaw
explains the failure. A run is shrunk for at most three rules; any further one is listed as "not traced".

Without `--accept`, `--bug` or a plugin's change, a campaign reuses what it has found: if a flaw broke the rule in an
earlier run and has acted in this one, it is named without repeating the run. That can name the wrong one of two flaws,
or a flaw for a failure that has another cause. `fencepost run` with the seed traces it again."""


def render() -> str:
    """Return the page of the table of releases."""
    columns = [_column(release) for release in TABLE.values()]
    rows = [(what, *(column[what] for column in columns)) for what in columns[0]]
    behaviours = [bug for bug in all_entries().values() if bug.is_behaviour or not bug.is_flaw]
    changes = table(
        ("Change", "Release", "Before it", "Simulated"),
        [
            (f"`{bug.bug_id}`", bug.releases.fixed[-1], bug.what_went_wrong, _yes(bug.is_behaviour))
            for bug in sorted(behaviours, key=lambda bug: bug.releases.fixed)
        ],
    )
    return page("Releases of Kafka", _CHOICE, table(("", *TABLE), rows), _LIMITS, _BEHAVIOURS, changes, _MODELS)


def _column(release: Release) -> dict[str, str]:
    kafka = config_of(RunSpec(0, profile=AS_CONFIGURED).with_release(release.name)).kafka
    topic = definitions("topic", release.name)
    ahead_ms = int(topic["message.timestamp.after.max.ms"].default)
    return {
        "ZooKeeper mode and migration": _yes("zk" in release.modes),
        "`metadata.version`": str(release.metadata_version),
        "Pre-vote (KIP-996)": _yes(kafka.raft_prevote),
        "Consumer protocol (KIP-848) on": _yes(kafka.has_consumer_protocol),
        "Transaction protocol (KIP-890)": str(kafka.transaction_version),
        "Eligible leader replicas (KIP-966) on": _yes(kafka.eligible_leader_replicas_enable),
        "`group.consumer.assignment.interval.ms`": str(kafka.group_consumer_assignment_interval_us // 1000),
        "SCRAM login of librdkafka before 2.6.1": _yes(not release.demands_equal_nonce),
        "Least `segment.bytes`": topic["segment.bytes"].valid.strip("[].,"),
        "Timestamps more than an hour ahead": _yes(ahead_ms > 3_600_000),
        "`message.format.version`": _yes("message.format.version" in topic),
    }


def _yes(is_true: bool) -> str:
    return "yes" if is_true else "no"
