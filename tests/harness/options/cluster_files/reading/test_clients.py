"""Clients' files of librdkafka and of Spring."""

import pytest
from advising.cluster_forms import SECRET, has_note, refusal, writer
from suite.command_line import spec_of

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.reading import spec_from_data
from fencepost.histories.errors import InputError

SPRING = f"""\
spring:
  profiles:
    active: ${{PROFILE:test}}
  kafka:
    properties:
      sasl.jaas.config: {SECRET}
      retry.backoff.ms: 7
    producer:
      acks: all
      retries: ${{app.retries}}
      properties:
        enable:
          idempotence: off
    consumer:
      autoOffsetReset: EARLIEST
      heartbeat-interval: 2s
      properties:
        "[session.timeout.ms]": 9000
app.retries: 4
---
spring.config.activate.on-profile: fast & !test
spring.kafka.producer.acks: 0
"""


@pytest.fixture
def write(tmp_path):
    return writer(tmp_path)


def producer(path, *options):
    asked = spec_of("--producer-properties", path, "--profile", "kafka-defaults", *options)
    assert SECRET not in repr(asked)
    return config_of(spec_from_data(asked.spec.to_data(), "spec.json")).producer


@pytest.mark.parametrize(
    "text",
    [
        "request.required.acks=1",
        "topic.request.required.acks: '1'",
        "acks=1\nsasl.username=a\nlinger.ms=0.5",
        "spring.kafka.producer.acks=1",
        "SPRING_KAFKA_PRODUCER_ACKS='1'",
        "Spring.Kafka.Producer.ACKS = 1",
        "spring.kafka.properties.acks=1",
        "spring.kafka.producer.properties[acks]=1\nspring.kafka.producer.acks=all",
        "spring.kafka.producer.acks=1\nspring.kafka.properties.acks=0",
        "spring.kafka.producer.acks: '1'",
        'spring:\r\n  kafka:\r\n    producer:\r\n      acks: "1" # fast\r\n',
        "spring.kafka.producer.acks=${ACKS:1}",
        "spring.profiles.active=a\n#---\nspring.config.activate.on-profile=a\nspring.kafka.producer.acks=1",
    ],
)
def test_acks_is_read_under_each_name(write, text):
    assert producer(write(text)).acks == "1"


def test_librdkafkas_defaults_and_names(write):
    config = producer(write(f"metadata.broker.list=a:1\nsasl.password={SECRET}"))
    assert (config.acks, config.enable_idempotence, config.delivery_timeout_us) == ("all", False, 300_000_000)
    config = producer(write("message.send.max.retries=3\nenable.idempotence=1\nmessage.timeout.ms=5000"))
    assert (config.retries, config.enable_idempotence, config.max_in_flight_requests) == (3, True, 5)
    assert config.request_timeout_us < config.delivery_timeout_us == 5_000_000
    asked = spec_of("--consumer-properties", write("group.id=a\nauto.offset.reset=smallest\nfetch.wait.max.ms=9"))
    assert asked.auto_offset_reset == "earliest"
    assert asked.spec.consumer_properties == {"fetch.max.wait.ms": "9", "isolation.level": "read_committed"}
    asked = spec_of("--consumer-properties", write("fetch.wait.max.ms=9\nisolation.level=read_uncommitted"))
    assert asked.spec.consumer_properties["isolation.level"] == "read_uncommitted"
    assert spec_of("--consumer-properties", write("group.id=a")).auto_offset_reset == "latest"
    assert spec_of().auto_offset_reset is None


def test_the_library_is_detected_or_given(write):
    path = write("bootstrap.servers=a:1\nsession.timeout.ms=45000")
    assert producer(path).enable_idempotence
    assert has_note(spec_of("--producer-properties", path), "Java's client is assumed")
    assert not producer(path, "--client-library", "librdkafka").enable_idempotence
    path = write("request.required.acks=1\nkey.serializer=a.B")
    assert "say which client reads the file" in refusal("--producer-properties", path)
    assert [producer(path, "--client-library", name).acks for name in ("java", "librdkafka")] == ["all", "1"]
    assert "use it with --producer-properties" in refusal("--client-library", "java")


def test_springs_yaml_with_profiles(write):
    path = write(SPRING, "application.yml")
    config = producer(path)
    assert (config.acks, config.retries, config.enable_idempotence, config.retry_backoff_us) == ("all", 4, False, 7000)
    asked = spec_of("--consumer-properties", path)
    assert (asked.auto_offset_reset, asked.spec.consumer_properties) == (
        "earliest",
        {"retry.backoff.ms": "7", "heartbeat.interval.ms": "2000", "session.timeout.ms": "9000"},
    )
    assert has_note(asked, "the active profile is test; --spring-profile chooses another (fast & !test)")
    assert producer(path, "--spring-profile", "fast").acks == "0"
    write("spring.kafka.producer.acks=1\n", "application-test.properties")
    assert [producer(path).acks, producer(path, "--spring-profile", "fast,test").acks] == ["1", "1"]
    assert "has no document for it" in refusal("--producer-properties", path, "--spring-profile", "slow")


def test_a_name_that_spring_ignores_is_pointed_out(write):
    asked = spec_of("--producer-properties", write("spring.kafka.producer.enable-idempotence=false"))
    assert has_note(asked, "write spring.kafka.producer.properties.enable.idempotence")


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("spring.kafka.producer.acks=${ACKS}", "needs ACKS, which is not in the file"),
        ("spring.kafka.producer.acks=${a}\na=${a}${a}", "acks="),
        ("spring.application.name=a", "without spring.kafka settings"),
        ("spring.cloud.stream.kafka.binder.brokers=a", "Spring Cloud Stream"),
        ("spring.kafka.client-id=a\napp.kafka.acks=1", "Spring does not hand this to its producers"),
        ("bootstrap.servers=a:1\nproducer.acks=1", "a producer ignores this name; write acks"),
        ("bootstrap.servers=a:1\ngroup.id=g", "give it with --consumer-properties"),
        ("request.required.acks=1\nenable.idempotence=true", "must be all for an idempotent producer"),
    ],
)
def test_a_producer_whose_acks_are_not_known_is_refused(write, text, words):
    with pytest.raises(InputError, match=words):
        spec_of("--producer-properties", write(text))
