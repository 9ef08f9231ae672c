"""Describes what a Raft replica was asked, and what it has done, for a patch's first different decision."""

from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.histories.text.durations import seconds

_COMMANDS = {
    "start": "its start",
    "synced": "an fsync",
    "wake": "a timeout or a wakeup",
    "add-voter": "AddRaftVoter",
    "remove-voter": "RemoveRaftVoter",
    "resign": "the controller's resignation",
    "shut-down": "SIGTERM",
    "append": "the controller's append",
    "snapshot": "a new snapshot",
    "delete-before": "a new snapshot",
    "end-offsets": "DescribeQuorum",
}
_EFFECTS = {
    "recovered": "recovers its log up to offset {}",
    "listening": "has started",
    "ended": "has shut down",
    "busy_loop": "polls in a busy loop",
    "truncated": "truncates its log to offset {}",
    "log_start": "moves its log start to offset {}",
    "high_watermark": "moves its high watermark to {}",
    "sync_log": "syncs its log",
    "sync_election": "syncs the leader {0[0]}, the epoch {0[1]} and the vote {0[2]}",
    "sync_download": "syncs the downloaded snapshot that ends at offset {0[1]}",
    "role": "is {0} in epoch {1[1]}, with the leader {1[0]} and the vote {1[2]}",
    "leader_change": "tells its listeners of the leader {} in epoch {}",
    "load_snapshot": "gives its listeners the snapshot that ends at offset {}",
    "send": "sends {2[0]}Request{2[2]} to {1}",
    "respond": "answers with {1[0]}Response{1[2]}",
}


class RaftWording:
    """The `Wording` of one replica. message: the one that it is reading, if any."""

    role = "node"

    def __init__(self) -> None:
        self.message: object = None

    def input_words(self, given: Mapping[str, Any]) -> str:
        return _COMMANDS.get(given["do"]) or str(self.message or "a failed request")

    def answer_lines(self, answer: Mapping[str, Any]) -> list[str]:
        lines = [_effect_words(*effect) for effect in answer["effects"]]
        if "result" in answer:
            lines.append(f"returns {answer['result']!s:.80}")
        if "fault" in answer:
            return [*lines, f"throws {answer['fault']}"]
        return [*lines, f"waits until {seconds(answer['wakeUs'])}"] if "wakeUs" in answer else lines


def _effect_words(name: str, *values: Sequence[Any]) -> str:
    if name == "voters":
        return f"has the voters {[voter[0] for voter in values[0]]}"
    if name == "appended":
        return "appends " + ", ".join(f"offset {base} of epoch {epoch}" for _, base, epoch, _ in values[0])
    if name == "commit":
        batches = (f"offsets {base} to {end - 1} of epoch {epoch} {numbers}" for base, end, epoch, numbers in values[0])
        return "gives its listeners " + ", ".join(batches)
    return _EFFECTS[name].format(*values)
