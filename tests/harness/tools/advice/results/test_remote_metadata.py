"""The topic with the metadata of tiered storage is assessed like the other internal topics."""

import pytest
from advising.advice_clusters import written

from fencepost.harness.options.cluster_files.described.remote_metadata import remote_metadata_topics
from fencepost.harness.options.cluster_files.reading.combined import read_cluster_files
from fencepost.harness.tools.advice.retention.forecast import RetentionOptions, forecast_of
from fencepost.model.broker.tiered.reads import RemoteReads

NAME = "__remote_log_metadata"
TIERED = {"remote_log_storage_system_enable": "true"}
FACTOR = "rlmm_config_remote_log_metadata_topic_replication_factor"


def described(name, replicas, configs=""):
    return f"Topic: {name}\tPartitionCount: 1\tReplicationFactor: {replicas}\tConfigs: {configs}\n"


@pytest.mark.parametrize(
    ("properties", "code"),
    [
        (TIERED, 0),
        ({FACTOR: "1"}, 0),
        ({**TIERED, FACTOR: "1"}, 1),
        ({**TIERED, FACTOR: "4"}, 2),
        ({**TIERED, FACTOR: "one"}, 254),
        ({**TIERED, FACTOR: "1", "remote_log_metadata_manager_class_name": "example.Own"}, 0),
    ],
)
def test_the_topic_that_brokers_would_create_counts(advise, properties, code):
    found, printed, _ = advise("power", "--must-survive=power", **properties)
    assert (found, "refuses every write" in printed) == (code, False)


def test_the_patch_raises_its_own_setting(advise):
    patch = advise("power", "--patch", changes=True, **TIERED, **{FACTOR: "1"})[1]
    assert f"+{FACTOR.replace('_', '.')}=3" in patch


@pytest.mark.parametrize(("replicas", "default", "code"), [(3, "3", 0), (1, "3", 1), (3, "1", 1)])
def test_the_existing_topic_wins_and_hides_no_default(advise, tmp_path, replicas, default, code):
    topics = written(tmp_path / "topics.txt", described(NAME, replicas))
    properties = {**TIERED, FACTOR: "1", "default_replication_factor": default, "auto_create_topics_enable": "false"}
    assert advise("power", "--must-survive=power", "--cluster-file", topics, **properties)[0] == code


@pytest.mark.parametrize(("release", "settings"), [("4.2", {}), ("4.3", {"min.insync.replicas": "2"})])
def test_it_has_its_own_minimum_from_4_3(tmp_path, release, settings):
    description = read_cluster_files([written(tmp_path / "file", "remote.log.storage.system.enable=true")])
    description.release = release
    assert [topic.modelled for topic in remote_metadata_topics(description)] == [settings]


@pytest.mark.parametrize(("kept_ms", "is_lost"), [(-1, False), (5001, False), (5000, True)])
def test_it_must_outlast_the_tiered_topics(advise, tmp_path, kept_ms, is_lost):
    text = described(NAME, 3, f"retention.ms={kept_ms}") + described(
        "a", 3, "remote.storage.enable=true,retention.ms=5000"
    )
    printed = advise("broker", "--cluster-file", written(tmp_path / "topics.txt", text), "--volume-size=1Ti", **TIERED)[
        1
    ]
    assert ("retention deletes records that must last" in printed, "--permanent" in printed) == (is_lost, False)


@pytest.mark.parametrize(("replicas", "is_stuck", "code"), [(3, False, 0), (1, False, 1), (3, True, 2)])
def test_a_lost_disk_of_a_tiered_topic_is_rebuilt_from_the_store(
    advise, tmp_path, monkeypatch, replicas, is_stuck, code
):
    if is_stuck:
        monkeypatch.setattr(RemoteReads, "rebuild", lambda *_: None)
    topics = written(tmp_path / "topics.txt", described("a", replicas, "remote.storage.enable=true"))
    assert advise("disk", "--must-survive=disk", "--cluster-file", topics, **TIERED)[0] == code


@pytest.mark.parametrize(
    ("limit", "volume_gib", "words"),
    [
        ("local.retention.bytes=1073741824", 20, "fills a disk in 5 hours"),
        ("local.retention.ms=7200000", 20, "fills a disk in 3 hours"),
        ("local.retention.ms=-2", 20, "leaves no room"),
        ("local.retention.ms=7200000", 0, "adds 3.5 GiB an hour to a disk (give --volume-size"),
        (None, 20, "give the output of kafka-topics --describe"),
    ],
)
def test_how_long_the_disks_last_without_the_store(tmp_path, limit, volume_gib, words):
    files = [written(tmp_path / "file", "remote.log.storage.system.enable=true")]
    if limit:
        files.append(written(tmp_path / "topics.txt", described("a", 3, f"remote.storage.enable=true,{limit}")))
    options = RetentionOptions(has_new_topics=False, volume_bytes=volume_gib << 30)
    assert words in forecast_of(read_cluster_files(files), options).store_outage
