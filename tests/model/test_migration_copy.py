"""What the KRaft controller copies from ZooKeeper at a migration's handover."""

from unittest.mock import Mock

from fencepost.model.migration.zookeeper_metadata import ZooKeeperMetadata


def test_settings_are_copied_only_with_their_topic() -> None:
    store = Mock()
    topics = ["/brokers/topics/kept", "/brokers/topics/deleted"]
    settings = [f"/config/topics/{name}" for name in ("kept", "deleted", "never-created")]
    ZooKeeperMetadata(store)._leave_out([*topics, *settings], {"deleted": None}, [], Mock())
    assert [read.path for read in store.ask.call_args.args[0]] == ["/brokers/topics/kept", "/config/topics/kept"]
