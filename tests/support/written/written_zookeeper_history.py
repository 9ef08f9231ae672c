"""Builds small example histories of a ZooKeeper ensemble, and runs its checkers on them."""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.zookeeper import log, sessions
from fencepost.histories.recorder import Recorder
from written.checked_history import results_of

E1, E2, E3 = 1 << 32, 2 << 32, 3 << 32


class ZooKeeperHistory:
    """Observations of servers 1 to 3, each 1 ms after the one before."""

    def __init__(self, **header: Any) -> None:
        self.recorder = Recorder()
        self.header = {"mode": "zk", "zookeepers": [1, 2, 3], **header}

    def observe(
        self, f: str, node: int, value: Any = None, key: str | None = None, error: str | None = None, **epochs: int
    ) -> None:
        self.recorder.observe(1_000 * len(self.recorder.events), f, node, key, value, error, epochs or None)

    def state(self, node: int, state: str, epoch: int, leader: int | None = None, accepted: int | None = None) -> None:
        value = {"state": state, "leader": node if state == "leading" else leader, "last_zxid": 0}
        accepted_epoch = epoch if accepted is None else accepted
        self.observe("zk-state", node, value, current_epoch=epoch, accepted_epoch=accepted_epoch)

    def append(self, node: int, base_offset: int, *entries: tuple[int, str]) -> None:
        listed = [[zxid, digest, "SetData", 7, 0] for zxid, digest in entries]
        self.observe("zk-append", node, {"base_offset": base_offset, "entries": listed})

    def log_request(self, zxid: int, session: int, request: int, kind: str = "SetData") -> None:
        """Server 1 logs a request of a session."""
        entry = [zxid, f"{zxid}", kind, session, request]
        self.observe("zk-append", 1, {"base_offset": zxid & 0xFFFFFFFF, "entries": [entry]})

    def apply(self, node: int, zxid: int, digest: str = "t") -> None:
        self.observe("zk-apply", node, {"zxid": zxid, "digest": digest}, current_epoch=zxid >> 32)

    def lose_log(self, node: int, from_offset: int, **more: Any) -> None:
        self.observe("disk-lost", node, {"from_offset": from_offset, "end_offset": 9, **more}, key="zookeeper-log")

    def answer(self, session: int, xid: int, operation: str, zxid: int, error: str | None = None, **more: Any) -> None:
        value = {"session": session, "xid": xid, "operation": operation, "path": "/a", "zxid": zxid, **more}
        self.observe("zk-answered", 101, value, error=error)

    def watch(self, session: int, kind: str, path: str = "/a") -> None:
        self.observe("zk-watch", 101, {"session": session, "type": kind, "path": path})

    def closed(self, session: int, zxid: int, *left: str) -> None:
        value = {"session": session, "what": "closed", "zxid": zxid, "removed": [], "left": list(left)}
        self.observe("zk-session", 1, value)

    def results(self) -> list[Result]:
        results = results_of(self.header, self.recorder.events, log.ZooKeeperLog, sessions.ZooKeeperSessions)
        assert not [result.notes for result in results if result.verdict == "unknown"]
        return results

    def rules(self) -> list[str]:
        return sorted({violation.rule for result in self.results() for violation in result.violations})

    def excuses(self) -> list[str]:
        return sorted({excuse.rule for result in self.results() for excuse in result.excused})
