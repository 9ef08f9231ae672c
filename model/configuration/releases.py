"""What each release of Kafka offers, validates and has on by default. `TABLE` is the table."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Release:
    """A release of Apache Kafka, as the simulated cluster behaves.

    name: its major and minor number.
    demands_equal_nonce: the last message of a SCRAM login must have the server's nonce, and nothing in front of it.
    """

    name: str
    demands_equal_nonce: bool


TABLE = {
    release.name: release
    for release in (Release("3.9", demands_equal_nonce=False), Release("4.1", demands_equal_nonce=True))
}
