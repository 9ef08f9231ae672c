"""A broker resends a deletion that its client has given up, and so deletes the next topic of that name.

The proxy drops each copy and closes its connection. So the copy that arrives is no late one: it comes on the broker's
newest connection. In the control, the client names the topic by its id.
"""

from datetime import timedelta

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.administrator import Administrator
from real_side.node import VERSIONS
from sequences.settings import jars_or_skip
from steps.controller import DeleteTopic
from testbeds.kraft_nodes import kraft_nodes
from testbeds.real_kraft import RealKRaftTestbed

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.configuration.shape import Shape


def delete_through(bed: RealKRaftTestbed, broker: int, topic: str) -> str | None:
    with Connection(bed.port_of(broker), 60) as connection:
        return Administrator(connection).do(DeleteTopic(topic))[0]


def deletion(bed: RealKRaftTestbed, topic: str, is_by_id: bool):
    listing = schema("metadata", 12).MetadataRequest(
        topics=None, allow_auto_topic_creation=False, include_topic_authorized_operations=False
    )
    topic_id = next(one.topic_id for one in bed.ask(1, bed.port_of(1), listing).topics if one.name == topic)
    api = schema("delete_topics", 6)
    state = api.DeleteTopicState(name=None if is_by_id else topic, topic_id=topic_id if is_by_id else None)
    return api.DeleteTopicsRequest(timeout=timedelta(seconds=5), topics=(state,))


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_a_deletion_by_name_hits_the_next_topic_and_one_by_id_does_not() -> None:
    schemas = MetadataSchemas(jars_or_skip(VERSIONS[-1]))
    with kraft_nodes(VERSIONS[-1], Shape(controllers=1, brokers=2), {}) as nodes:
        bed, (proxy,) = RealKRaftTestbed(nodes, schemas), nodes.proxies.values()
        for topic, is_by_id, outcome in (("named", False, "UNKNOWN_TOPIC_OR_PARTITION"), ("identified", True, None)):
            bed.create_topic(topic, 1)
            proxy.drops_envelopes, proxy.envelopes = True, 0
            with Connection(bed.port_of(2)) as abandoned:
                abandoned.send(deletion(bed, topic, is_by_id))
                bed.until("broker 2 has forwarded the deletion", lambda: proxy.envelopes > 0)
            assert delete_through(bed, 1, topic) is None
            bed.create_topic(topic, 1)
            proxy.drops_envelopes = False
            # Broker 2 forwards in order, so this request follows the resent one, and shows whether the topic is left.
            assert delete_through(bed, 2, topic) == outcome
