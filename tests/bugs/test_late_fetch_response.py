"""KAFKA-18991: a follower takes responses of an earlier leader epoch, but none of them stops its fetching."""

from dataclasses import replace

import pytest
from model_parts.live_cluster import LiveCluster

from fencepost.model.bugs.replication import TakesResponsesOfOldEpochs
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import FetchResponse, FollowerFetchResponse


@pytest.mark.parametrize(("epochs_behind", "stops"), [(0, True), (1, False)])
def test_only_a_refusal_of_its_current_epoch_stops_a_follower(epochs_behind: int, stops: bool) -> None:
    live = LiveCluster()
    live.create_topic()
    node_id = next(replica for replica in live.replica(live.leader()).isr if replica != live.leader())
    follower, node = live.replica(node_id), live.cluster.nodes[node_id]
    fetcher = TakesResponsesOfOldEpochs(node, follower._config, node.broker.replica_manager, live.leader())
    fetcher.add(follower, -1)
    request = replace(fetcher.request_for(follower), current_leader_epoch=follower.leader_epoch - epochs_behind)
    fetcher._on_response(FollowerFetchResponse(((request, FetchResponse(errors.FENCED_LEADER_EPOCH)),)))
    assert follower.fetching_stopped == stops
