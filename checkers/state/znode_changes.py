"""Says when the change of a znode with settings or ACLs is *complete*, so that every broker must learn of it.

Kafka writes the znode, and then creates a notification. If the writer dies between the two, running brokers never learn
of the change. So it is complete with its notification, or once its writer has reported success: to a client, or in a
migration by the end of the dual write.
"""

from fencepost.checkers.state.timeline import Timeline
from fencepost.checkers.state.znode_writes import sender_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.zxids import RECORDS_PER_TRANSACTION

_Request = ev.AlterConfig | ev.AlterBrokerConfig | ev.AclChange
Change = _Request | ev.ZkCommitted | ev.ZkAnswered | ev.MetadataWrite | ev.ControllerClaimed


def mirrored_path(resource: str, of_acls: bool = False) -> str:
    """Return the znode with the settings or the ACLs of a resource, such as `topic:orders`."""
    kind, _, name = resource.partition(":")
    return f"/kafka-acl/{kind}/{name}" if of_acls else f"/config/{kind}s/{name or '<default>'}"


def resource_of(path: str) -> str:
    """The inverse of `mirrored_path`."""
    _, root, kind, name = path.split("/", 3)
    return f"{kind[:-1]}:{name.removeprefix('<default>')}" if root == "config" else f"{kind}:{name}"


class ZnodeChanges:
    """Follows the znodes that brokers mirror, in ZooKeeper's view of a history.

    written, completed: path -> the zxid of its last change, and of its last complete one.
    created: path -> the zxid of its creation, while it exists.
    """

    def __init__(self, header: Header, timeline: Timeline) -> None:
        self._quorum, self._timeline = header.controllers, timeline
        self._mirrored = ("/config/topics/", "/config/brokers/", *["/kafka-acl/"] * header.offers(ev.AclsReceived.F))
        self.written: dict[str, int] = {}
        self.completed: dict[str, int] = {}
        self.created: dict[str, int] = {}
        #: process -> the znode of its open request, and that znode's last change before it
        self._open: dict[int, tuple[str, int]] = {}
        #: The znodes that a request without a result may have written, and those of the current dual write.
        self._in_doubt: set[str] = set()
        self._dual: list[str] = []
        self._ended_us: dict[str, int] = {}
        #: (node, path) -> the zxid of the server that has answered its last read
        self._answers: dict[tuple[int, str | None], int] = {}

    def read_as_of(self, broker: int, path: str) -> int:
        """Return the zxid up to which a broker's last read of a znode shows its changes."""
        return self._answers.get((broker, path), self.written.get(path, 0))

    def may_be_unannounced(self, path: str, change: Event, due_us: int) -> bool:
        """Whether a znode's change had no notification by that time, and its writer may have stalled or died."""
        if any(
            path in commit.announces and commit.time_us < due_us
            for commit in self._timeline.later(change.index, ev.ZkCommitted)
        ):
            return False
        is_open = self._ended_us.get(path, -1) >= due_us or any(path == other for other, _ in self._open.values())
        is_unseen = self._timeline.is_quorum_in_control and not self._timeline.header.offers(ev.ZkCommitted.F)
        return is_open or is_unseen or path in self._in_doubt or path in self._dual

    def take(self, event: Change) -> list[str]:
        """Take the next event, and return the znodes whose last change it completes."""
        paths: list[str] = []
        match event:
            case ev.ZkCommitted():
                self._take_commit(event)
                paths = [path for path in event.announces if path.startswith(self._mirrored)]
                self.written.update({path: event.zxid for path in paths if path not in self.written})
            case ev.ZkAnswered(operation="GetData"):
                self._answers[event.node, event.path] = event.zxid
            case ev.ZkAnswered() | ev.MetadataWrite() | ev.ControllerClaimed():
                # After a refused batch or a failover, the controller finds the znode up to date, and tells nobody.
                is_refusal = isinstance(event, ev.ZkAnswered) and event.operation == "Multi" and event.error is not None
                if event.node in self._quorum and (is_refusal or not isinstance(event, ev.ZkAnswered)):
                    paths = self._end_dual_write(is_whole=isinstance(event, ev.MetadataWrite))
            case _:
                paths = self._take_request(event)
        self.completed.update((path, self.written[path]) for path in paths)
        return paths

    def _take_commit(self, commit: ev.ZkCommitted) -> None:
        for path, checksum in commit.znodes.items():
            if path.startswith(self._mirrored) and path.count("/") > 2:
                self.written[path] = commit.zxid
                if checksum:
                    self.created.setdefault(path, commit.zxid)
                else:
                    self.created.pop(path, None)
                if self._quorum and sender_of(self._timeline, commit.zxid * RECORDS_PER_TRANSACTION) in self._quorum:
                    self._dual.append(path)

    def _end_dual_write(self, is_whole: bool) -> list[str]:
        paths, self._dual = self._dual, []
        if not is_whole:
            self._in_doubt.update(paths)
            return []
        # No notification follows the creation or the deletion of a topic.
        changed = [path for path in paths if self.created.get(path, self.written[path]) < self.written[path]]
        return [path for path in paths if path in changed or not path.startswith("/config/topics/")]

    def _take_request(self, event: _Request) -> list[str]:
        if isinstance(event, ev.AlterBrokerConfig):
            path = mirrored_path(f"broker:{'' if event.key == ev.ALL_BROKERS else event.key}")
        else:
            is_acl = isinstance(event, ev.AclChange)
            path = mirrored_path(event.key if is_acl else f"topic:{event.key}", is_acl)
        if event.type == INVOKE:
            self._open[event.process] = path, self.written.get(path, 0)
            return []
        _, before = self._open.pop(event.process, (path, 0))
        self._ended_us[path] = event.time_us
        if event.may_act_later:
            self._in_doubt.add(path)
        # A request that changes nothing sends no notification, so the write must be its own.
        is_alone = path not in self._in_doubt and all(other != path for other, _ in self._open.values())
        has_written = event.type == OK and self.written.get(path, 0) > before and path in self.created
        return [path] if has_written and is_alone and not self._timeline.is_quorum_in_control else []
