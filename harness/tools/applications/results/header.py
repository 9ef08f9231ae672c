"""The header of a run with a user's program: the cluster that the program met, and the user's settings of it."""

from dataclasses import replace

from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest, ServersUnderTest
from fencepost.harness.results.runs.header_rows import HeaderRow, header_rows
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.wire.spec import live_defaults

#: The replicas of a topic, if the cluster has so many brokers.
_USUAL_REPLICAS = 3


def header_of(report: RunReport) -> list[HeaderRow]:
    """Return the rows of the header. The settings that every such cluster has are not the user's."""
    if release := report.application_facts.real_kafka:
        return header_rows(ServersUnderTest(release))
    cluster = report.run.cluster if report.run else None
    if not (report.application_facts.kafka_version and isinstance(cluster, ClusterUnderTest)):
        return []
    usual = live_defaults("kraft" if cluster.mode == "kraft" else "zk", _USUAL_REPLICAS)
    given = tuple(setting for setting in cluster.given if usual.get(setting.name) != setting.value)
    return header_rows(replace(cluster, given=given, settings=(), is_own=bool(given)))
