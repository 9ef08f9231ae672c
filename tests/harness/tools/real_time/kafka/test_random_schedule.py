"""Random faults on real brokers are timed by the timeouts of the cluster's own mode."""

import pytest

from fencepost.harness.tools.real_time.kafka.schedule import random_kafka_schedule
from fencepost.model.configuration.effective import effective_config


@pytest.mark.parametrize("on_zookeeper", [False, True])
def test_zookeepers_session_timeout_counts_only_on_zookeeper(on_zookeeper):
    def schedule(session_ms):
        config = effective_config("campaign", {"zookeeper.session.timeout.ms": session_ms}, 3)
        return random_kafka_schedule(1, 300_000_000, ["pause"], config, on_zookeeper)

    assert (schedule("3000") != schedule("9000")) == on_zookeeper
