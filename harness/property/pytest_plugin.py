"""The entry point of the pytest plugin: its options and markers. The fixtures and hooks are in `plugin`.

    @pytest.mark.fencepost(mode="kraft", brokers=3, seeds=5)
    def test_nothing_is_lost(cluster):
        cluster.run().assert_valid()

pytest loads it wherever Fencepost is installed, so it must not affect a project that has the same names for other
things. PYTEST_DONT_REWRITE
"""

import argparse

import pytest

from fencepost.harness.runtime.frameworks import of_pytest

_MARKER = (
    "fencepost(mode='kraft', seeds=1, brokers=3, controllers=1, zookeepers=1, clients=2, duration='4s', bug=None, "
    "properties={}, topic_config={}, profile='campaign', kafka_version=None, strict=False, plugin=(), "
    "real_kafka=None): "
    "configure the `cluster` fixture; one test for each seed."
)
_LIVE_MARKER = (
    "live_cluster(topics, config=None, schedule=None, seed=1, pipelines=(), key='key', allow=(), ...): configure the "
    "`live_cluster` fixture, with the arguments of fencepost.testing.LiveCluster."
)
_VIRTUAL_MARKER = (
    "virtual_cluster(topics, config=None, seed=1, instances=1, pipelines=(), allow=(), timeout='10m', ...): configure "
    "the `virtual_cluster` fixture, with the arguments of fencepost.testing.LiveCluster."
)


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    """Add the command-line options. pytest calls this hook first, so it also loads the rest of the plugin."""
    group = parser.getgroup("fencepost", "fencepost: simulated Kafka clusters")
    group.addoption("--fencepost-seed", type=_seed, metavar="N", help="Run cluster tests with only this seed.")
    group.addoption(
        "--fencepost-store",
        default=".fencepost",
        metavar="DIR",
        help="Where the runs of failing tests are stored (default: .fencepost).",
    )
    of_pytest.stop_rewriting(pluginmanager)
    from fencepost.harness.property.plugin import fixtures, hooks, idle_assertions, summary, unused_rules

    pluginmanager.register(hooks, "fencepost-hooks")
    pluginmanager.register(idle_assertions, "fencepost-assertions")
    pluginmanager.register(summary, "fencepost-summary")
    pluginmanager.register(unused_rules.UnusedRules(), "fencepost-rules")
    pluginmanager.register(fixtures, "fencepost-fixtures")
    of_pytest.give_way(pluginmanager, fixtures)


def pytest_configure(config: pytest.Config) -> None:
    for marker in (_MARKER, _LIVE_MARKER, _VIRTUAL_MARKER):
        config.addinivalue_line("markers", marker)


def _seed(text: str) -> int:
    if not text.isascii() or not text.isdigit():
        raise argparse.ArgumentTypeError(f"{text!r} must be a whole number from 0")
    return int(text)
