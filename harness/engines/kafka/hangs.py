"""Examines at the end of recovery whether each server still does its work. Until then, it changes nothing in a run.

Clients show that only for the servers that they need. So each controller must answer a request through its event queue
and one through its Raft client, each ZooKeeper server must serve, and no thread may stay in one wait or one loop.
"""

import re
from collections.abc import Collection, Iterable

from fencepost.harness.engines.kafka.jvm.threads import Activity, JavaThread
from fencepost.harness.engines.kafka.observer import CONTROLLER_PROBES, VirtualObserver
from fencepost.harness.engines.kafka.programs import ProgramCluster
from fencepost.histories import vocabulary as ev
from fencepost.histories.text.durations import seconds
from fencepost.nemesis.kinds.kind import servers

#: While it handles one event, such a thread keeps all others of its queue waiting.
_OF_EVENTS = ("org.apache.kafka.queue.KafkaEventQueue$EventContext.run(", "kafka.controller.QueuedEvent.process(")
#: These wait at a latch for the whole life of their server.
_UNTIL_SHUTDOWN = (
    "kafka.server.KafkaServer.awaitShutdown(",
    "org.apache.zookeeper.server.quorum.QuorumCnxManager$Listener.run(",
    "org.apache.zookeeper.server.quorum.Leader$LearnerCnxAcceptor.run(",
)
#: The likeliest cause comes first. A thread at a lock usually waits for one of the others.
_ORDER = ("loop", "event", "result", "lock")
#: The JDK numbers its threads through all runs of a JVM.
_NUMBERED = re.compile(r"^(pool|Thread|Timer)-\d+")
_FIRST_INTERVAL_US = 250_000


class Examination:
    """Begins when it is created.

    outside: the nodes that a fault has removed for good.
    """

    def __init__(self, cluster: ProgramCluster, observer: VirtualObserver, outside: Collection[int]) -> None:
        self._cluster, self._observer, self._jvm = cluster, observer, cluster.clock.jvm
        self._nodes = [node for node in dict.fromkeys(servers(cluster)) if node not in outside]
        voters = list(cluster.voters() or (node for node in cluster.controllers if node not in cluster.retired))
        quorums = [quorum for quorum in (cluster.zookeepers, voters) if quorum]
        #: Without a quorum, servers rightly wait for ever.
        self._has_quorum = all(2 * sum(node not in outside for node in quorum) > len(quorum) for quorum in quorums)
        self._began_us = self._jvm.now_us
        self._next_look_us = self._began_us + _FIRST_INTERVAL_US
        if self._has_quorum:
            observer.probe([node for node in cluster.controllers if node in self._nodes])

    def has_passed(self) -> bool:
        """Return whether all servers have answered, and each thread has moved on since the beginning."""
        if self._jvm.now_us < self._next_look_us or any(map(self._unanswered, self._running)):
            return False
        self._next_look_us = 2 * self._jvm.now_us - self._began_us  # stacks are costly
        return not self._stuck()

    def record(self) -> None:
        """Record what each running server has shown. A loop that may still make progress makes the run UNKNOWN."""
        stuck, origin_us = self._stuck(), self._cluster.clock.origin_us or 0
        for node in self._running:
            value: dict[str, object] = {"unanswered": self._unanswered(node)}
            own = [thread for thread in stuck if thread.host == node]
            if busy := next((thread for thread in own if thread.activity is Activity.RUNS), None):
                self._cluster.distrust(
                    f"thread {busy.name} of node {node} has not blocked since {seconds(busy.since_us - origin_us)}, "
                    f"and may be in an endless loop, at {busy.place}"
                )
            elif thread := likeliest_cause(own):
                name, since_us = _NUMBERED.sub(r"\1", thread.name), max(0, thread.since_us - origin_us)
                value |= {"thread": name, "stuck_in": _stuck_in(thread), "since_us": since_us, "place": thread.place}
            self._cluster.observe(ev.ServerExamined.F, node, value)

    @property
    def _running(self) -> list[int]:
        return list(filter(self._cluster.is_running, self._nodes))

    def _unanswered(self, node: int) -> list[str]:
        if not self._has_quorum:
            return []
        if node in self._cluster.zookeepers:
            return ["srvr"] if self._observer.zookeeper_states.get(node, "looking") == "looking" else []
        due = CONTROLLER_PROBES if node in self._cluster.controllers else ()
        return [request for request in due if (node, request) not in self._observer.probed]

    def _stuck(self) -> list[JavaThread]:
        threads = [
            thread for thread in self._jvm.threads() if thread.host in self._nodes and thread.since_us <= self._began_us
        ]
        return [thread for thread in threads if (kind := _stuck_in(thread)) and (self._has_quorum or kind == "loop")]


def _stuck_in(thread: JavaThread) -> str | None:
    """Return the `stuck_in` of `ServerExamined` for a thread that stays as it is, or None if it only waits for work."""
    if thread.activity in (Activity.RUNS, Activity.REPEATS):
        return "loop"
    if thread.activity is Activity.AWAITS_LOCK:
        return "lock"
    if any(frame.startswith(_OF_EVENTS) for frame in thread.frames):
        return "event"
    is_meant = any(frame.startswith(_UNTIL_SHUTDOWN) for frame in thread.frames)
    return "result" if thread.activity is Activity.AWAITS_RESULT and not is_meant else None


def likeliest_cause(threads: Iterable[JavaThread]) -> JavaThread | None:
    """Return the thread that best explains a hang, or None if all only wait for work."""
    stuck = [thread for thread in threads if _stuck_in(thread)]
    return min(stuck, key=lambda thread: (_ORDER.index(_stuck_in(thread) or ""), thread.since_us), default=None)


def stacks_by_node(threads: Iterable[JavaThread], origin_us: int) -> dict[int, str]:
    """Return a text for each node with the stacks of its threads. Those that only wait for work come last."""
    texts: dict[int, str] = {}
    for thread in sorted(
        threads, key=lambda thread: _stuck_in(thread) is None and thread.activity is not Activity.RUNS_AWAY
    ):
        head = f'"{thread.name}" {thread.activity.value}, since {(thread.since_us - origin_us) / 1_000_000:.3f} s'
        texts[thread.host] = texts.get(thread.host, "") + "\n\tat ".join((head, *thread.frames)) + "\n\n"
    return texts
