"""Container images of Kafka and ZooKeeper: their vendors, and the Kafka release that a tag stands for."""

import re
from dataclasses import dataclass

from fencepost.model.configuration.environment import BITNAMI, DEBEZIUM, WURSTMEISTER

APACHE, CONFLUENT = "Apache", "Confluent"
_CONFLUENTS = ("cp-kafka", "cp-server", "cp-enterprise-kafka", "confluent-local")
_KAFKAS = ("kafka", "kafka-native", *_CONFLUENTS)
#: Companion programs of Kafka. Their containers often have KAFKA_ variables too.
_COMPANIONS = re.compile(
    r"\b(?:ui|connect|registry|rest|proxy|exporter|manager|cmak|kafdrop|akhq|kowl|console|ksql\w*|control-center|"
    r"cruise|mirror\w*|replicator|burrow|kcat|kafkacat|eagle|monitor\w*|magic|lenses|minion|kminion|zoonavigator)\b"
)
#: Confluent Platform's major release -> Kafka's release at its minor release 0. Minor releases advance together.
_PLATFORMS = {4: (1, 0), 5: (2, 0), 6: (2, 6), 7: (3, 0), 8: (4, 0)}
_RELEASE = re.compile(r"v?(\d{1,2})\.(\d{1,2})(\.\d{1,2})?(?!\d)", re.ASCII)


@dataclass(frozen=True, slots=True)
class Image:
    """An image reference.

    owner: everything before the last slash, including the registry.
    """

    owner: str = ""
    name: str = ""
    tag: str = ""

    @property
    def is_kafka(self) -> bool:
        """Whether the image contains a broker."""
        return self.name in _KAFKAS

    @property
    def is_companion(self) -> bool:
        """Whether the image contains a companion program of Kafka."""
        return _COMPANIONS.search(self.name.replace("_", "-")) is not None

    @property
    def is_zookeeper(self) -> bool:
        """Whether the image contains a ZooKeeper server."""
        return "zookeeper" in self.name and not self.is_companion

    @property
    def maker(self) -> str | None:
        """The vendor whose conventions a Kafka image follows; None if it is unknown."""
        if self.name in _CONFLUENTS:
            return CONFLUENT
        makers = (maker for maker in (BITNAMI, WURSTMEISTER, DEBEZIUM, APACHE) if maker.lower() in self.owner)
        return next(makers, None) if self.is_kafka else None

    @property
    def release(self) -> str | None:
        """The release of Kafka in the image; None for tags such as `latest` and for images with other numbers."""
        if self.maker == CONFLUENT:
            match = _RELEASE.match(self.tag)
            first = _PLATFORMS.get(int(match[1])) if match else None
            return f"{first[0]}.{first[1] + int(match[2])}" if match and first else None
        if self.maker == WURSTMEISTER:
            return release_in(self.tag.rpartition("-")[2])  # Scala's release comes first
        if "kafka-" in self.tag:
            return release_in(self.tag.partition("kafka-")[2])  # Strimzi's
        return release_in(self.tag) if self.maker in (APACHE, BITNAMI) else None


def image_of(reference: str) -> Image:
    """The parts of a reference such as docker.io/apache/kafka:4.0.0@sha256:..."""
    owner, _, last = reference.strip().lower().partition("@")[0].rpartition("/")
    name, _, tag = last.partition(":")
    return Image(owner, name, tag)


def release_in(text: str) -> str | None:
    """The release with which a text begins, such as "3.7.1" of "3.7.1-debian-12"; None if there is none."""
    match = _RELEASE.match(text.strip())
    return None if match is None else match[0].removeprefix("v")
