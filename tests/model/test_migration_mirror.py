"""One write to ZooKeeper can cover the deletion of a topic, and the creation of another with its name."""

from types import SimpleNamespace

import pytest

from fencepost.model.migration.mirror import writes
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller import znodes


@pytest.mark.parametrize("topic_id", ["old", "new"])
def test_the_settings_are_deleted_with_the_former_topic(topic_id: str) -> None:
    topic = znodes.topic_path("orders")
    config = znodes.config_path("topic", "orders")
    settings = znodes.ConfigZnode((("flush.messages", "3"),))
    stat = SimpleNamespace(version=0)
    present = {topic: (SimpleNamespace(topic_id="old"), stat), config: (settings, stat)}
    found = writes(present, {topic: SimpleNamespace(topic_id=topic_id), config: settings}, {}, int)
    expected = [zk.DeleteOp, zk.CreateOp] if topic_id == "new" else []
    assert [type(write) for write in found if write.path == config] == expected
