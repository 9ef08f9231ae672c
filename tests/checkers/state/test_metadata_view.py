"""How metadata records build the view of brokers, partitions and settings."""

from written.partition_history import KEY, TOPIC, TOPIC_ID, PartitionHistory

from fencepost.checkers.state.metadata_view import MetadataView, PartitionMetadata

NAME = f"{KEY}/{TOPIC_ID}"


def view_of(history: PartitionHistory) -> MetadataView:
    view = MetadataView(history.header)
    for event in history.events:
        if event.f == "metadata-applied":
            view.take(event)
    return view


def test_a_change_keeps_what_it_does_not_name() -> None:
    history = PartitionHistory()
    history.commit(history.change((1, 2)))
    assert view_of(history).partitions[NAME] == PartitionMetadata((1, 2, 3), (1, 2), 1, 0, 1, (), ())
    history.commit(history.change(None, 2, eligible_leader_replicas=[3], last_known_elr=[3]))
    assert view_of(history).partitions[NAME] == PartitionMetadata((1, 2, 3), (1, 2), 2, 1, 2, (3,), (3,))


def test_every_election_is_stored_with_the_previous_state() -> None:
    history = PartitionHistory()
    history.commit(history.change((2, 3), 2))
    history.commit(history.change(None, 2))
    elections = view_of(history).elections
    assert [elections[(NAME, epoch)].leader for epoch in (0, 1, 2)] == [1, 2, 2]
    before = elections[(NAME, 1)].before
    assert before is not None
    assert before.isr == (1, 2, 3)


def test_partitions_are_found_by_isr_member() -> None:
    history = PartitionHistory()
    history.commit(history.change((1, 2)))
    view = view_of(history)
    assert (view.in_isr_of(2), view.in_isr_of(3)) == ([NAME], [])
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    assert view_of(history).in_isr_of(2) == []


def test_a_registration_changes_field_by_field() -> None:
    history = PartitionHistory()
    history.register(3)
    assert not view_of(history).brokers[3].eligible
    history.commit(history.unfence(3))
    registered = view_of(history).brokers[3]
    assert (registered.incarnation, registered.eligible, registered.broker_epoch) == ("3-2", True, 5)


def test_a_broker_change_shows_whether_the_incarnation_is_new() -> None:
    history = PartitionHistory()
    history.register(3)
    history.commit(history.unfence(3))
    view, is_new = MetadataView(history.header), []
    for event in history.events:
        if event.f != "metadata-applied":
            continue
        view.take(event)
        changes = view.changes
        is_new += [change.is_new_incarnation for change in (changes.brokers if changes is not None else ())]
    assert is_new == [True, True, True, True, False]


def test_settings_are_the_topics_then_the_dynamic_default_then_the_property() -> None:
    history = PartitionHistory()
    history.header["properties"]["unclean.leader.election.enable"] = "false"
    assert view_of(history).setting(TOPIC, "min.insync.replicas", "1") == "2"
    assert not view_of(history).is_on(TOPIC, "unclean.leader.election.enable")
    history.commit(
        ("ConfigRecord", {"resource_type": "broker", "resource_name": "", "name": "min.insync.replicas", "value": "3"})
    )
    assert view_of(history).setting(TOPIC, "min.insync.replicas", "1") == "3"
    history.commit(
        (
            "ConfigRecord",
            {"resource_type": "topic", "resource_name": TOPIC, "name": "min.insync.replicas", "value": "1"},
        )
    )
    assert view_of(history).setting(TOPIC, "min.insync.replicas", "1") == "1"
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    assert view_of(history).setting(TOPIC, "min.insync.replicas", "1") == "3"


def test_a_contradicting_report_is_noted_and_ignored() -> None:
    history = PartitionHistory()
    assert view_of(history).contradicted is None
    history.offset -= 1
    history.commit(history.change((3,), 3))
    view = view_of(history)
    assert view.contradicted is not None
    assert view.partitions[NAME].isr == (1, 2, 3)
