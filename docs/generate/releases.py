"""Generates `releases.md`."""

from docs.generate.markdown import page, table
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.model.configuration.effective import AS_CONFIGURED
from fencepost.model.configuration.known import definitions
from fencepost.model.configuration.releases import TABLE, Release

_CHOICE = """\
`--kafka-version` chooses the release that the simulated cluster behaves as, and the result names it. It is an option of
`run`, `campaign`, `soak`, `bugs hunt`, `compare`, `advise`, `exec`, `cluster` and `client`, a key of `fencepost.toml`,
and the argument `kafka_version` of the markers and of `LiveCluster`. A patch number is ignored: 4.4.0 is 4.4.

```sh
fencepost exec --kafka-version 4.4 -- python app.py
```

Without it, the release is the nearest to that of your [cluster files](cluster-files.md), if they show one. Otherwise
real clients meet 4.1, and simulated ones 4.0, or 4.1 in some generated seeds. On ZooKeeper it is 3.9. A stored run
keeps its release, and one that names none keeps the defaults that it was run with.

Another release is refused. Only `advise` takes any, and simulates the nearest. `real` and `--real-kafka` start any
from 2.4 on. Without a patch number, they take the first, or 3.9.1."""
_LIMITS = """\
A release decides the defaults and features above, the [versions of requests](requests.md), and which settings of topics
and groups are valid. It does not bring back that release's bugs; `--bug` does. Share groups work from 4.1 on,
where a real cluster has them only as a preview. Streams groups are not modelled.
`make conformance` compares the table with the jars of each release."""


def render() -> str:
    """Return the page of the table of releases."""
    columns = [_column(release) for release in TABLE.values()]
    rows = [(what, *(column[what] for column in columns)) for what in columns[0]]
    return page("Releases of Kafka", _CHOICE, table(("", *TABLE), rows), _LIMITS)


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
