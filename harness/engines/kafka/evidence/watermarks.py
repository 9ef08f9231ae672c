"""The high watermarks that a process has sent for one log."""

from dataclasses import dataclass


@dataclass(slots=True)
class SentWatermarks:
    """Responses can overtake each other. So a lower value shows a decrease only if its request was read later."""

    highest: int | None = None
    _event: int = -1

    def is_news(self, high_watermark: int, read_index: int, next_index: int) -> bool:
        """Take a response's value, and return whether it shows a change. If so, that must become the next event."""
        is_overtaken = self.highest is not None and high_watermark < self.highest and read_index <= self._event
        if high_watermark == self.highest or is_overtaken:
            return False
        self.highest, self._event = high_watermark, next_index
        return True
