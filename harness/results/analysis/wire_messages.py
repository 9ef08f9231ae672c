"""The requests and responses of whole Kafka, as its own classes have decoded them."""

from typing import NamedTuple

from fencepost.harness.runtime.text.words import NodeNames


class WireMessage(NamedTuple):
    """A message that one of Kafka's nodes has sent.

    time_us: when it was sent; negative while the cluster starts.
    text: its name, and its fields.
    """

    time_us: int
    sender: int
    receiver: int
    text: str

    @property
    def api(self) -> str:
        """Such as "Fetch", for a request or a response."""
        return self.text.partition("(")[0].removesuffix("Request").removesuffix("Response")

    def words(self, names: NodeNames) -> str:
        """Describe it, without its time."""
        return f"{names(self.sender)} sent {names(self.receiver)} {self.text}"
