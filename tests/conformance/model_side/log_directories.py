"""Random steps on the model's log directories, as lines for `KafkaLogs.java`, each with the model's answer."""

import random
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import count

from fencepost.histories.recorder import Recorder
from fencepost.model.broker.log_manager import LogManager
from fencepost.model.broker.storage.batch_file import BatchFile
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.simulation import Latencies, Simulation
from fencepost.model.protocol.records import RecordBatch

_TOPICS = ("orders", "payments")
#: Longer than an fsync. All steps of a sequence together are shorter than the delay of the first checkpoint.
_STEP_US = 10_000
_CONFIG = KafkaConfig(log_directories=2, metadata_log_directory=-1)


class _Broker(Node):
    def on_start(self) -> None:
        """The steps build the log manager."""

    def first_checked_offsets(self) -> Mapping[str, int]:
        return LogManager(self, _CONFIG).first_checked_offsets()


class RandomSteps:
    """One broker with two log directories. Each step is one that its state allows."""

    def __init__(self, seed: int, flaws: Sequence[str]) -> None:
        simulation = Simulation(seed, Latencies(), Recorder())
        self._node = _Broker(1, "broker 1", simulation, Network(simulation))
        self._rng = random.Random(seed)
        self._manager_class = composer_with((), "kraft", flaws)(LogManager)
        self._manager = self._manager_class(self._node, _CONFIG)
        self._numbers = count(1)
        self._topic_ids = {topic: str(next(self._numbers)) for topic in _TOPICS}
        self._logs: dict[str, ReplicaLog] = {}
        self._answer = ""

    def take(self, steps: int) -> Iterator[tuple[str, str]]:
        """Yield each step with the state after it."""
        yield f"format {_CONFIG.log_directories}", ""
        for _ in range(steps):
            self._answer = ""
            line = self._while_up() if self._node.running else self._while_down()
            if line is not None:
                self._wait(_STEP_US)
                yield line, self._answer + "".join(map(self._state, sorted(self._logs)))

    def _state(self, topic: str) -> str:
        log = self._logs[topic]
        return f" {topic} {log.start_offset}-{log.end_offset} recovery point {self._file(log).recovery_point};"

    def _file(self, log: ReplicaLog) -> BatchFile:
        file = self._node.disk.files[log.name]
        assert isinstance(file, BatchFile)
        return file

    def _wait(self, duration_us: int) -> None:
        self._node.scheduler.run_until(self._node.now_us + duration_us)

    # --- a stopped broker ---------------------------------------------------------------------------------------------

    def _while_down(self) -> str | None:
        for index, directory in enumerate(self._manager.directories):
            if directory.is_offline:
                return self._repair_or_remove(index)
        if self._rng.random() < 0.3:
            self._topic_ids[self._rng.choice(_TOPICS)] = str(next(self._numbers))  # The topic is re-created.
        self._node.start()
        manager = self._manager = self._manager_class(self._node, _CONFIG)
        self._answer = f"previous epoch {manager.previous_broker_epoch()};"
        if self._rng.random() < 0.15:
            self._stop(-1)
            return "failed-start"
        manager.load()
        current = {f"{topic}-0/{topic_id}": topic for topic, topic_id in self._topic_ids.items()}
        manager.delete_strays([name for name in manager.names() if name not in current])
        self._logs = {current[name]: manager.open(*name.split("/")) for name in manager.names()}
        return f"start {' '.join(self._topic_ids.values())}"

    def _repair_or_remove(self, index: int) -> str | None:
        if self._rng.random() < 0.5:
            self._manager.repair(index)
            return None
        self._manager.remove(index)
        return f"remove {index}"

    # --- a running broker ---------------------------------------------------------------------------------------------

    def _while_up(self) -> str | None:
        topic = self._rng.choice(_TOPICS)
        changes: dict[Callable[[str], str | None], int] = {
            self._append: 12,
            self._roll: 5,
            self._trim: 4,
            self._remove_segments: 1,
            self._damage: 1,
            self._delete: 1,
        }
        if self._rng.random() < 0.25:
            ends = (self._crash, self._shut_down, self._checkpoint, self._fail_directory)
            return self._rng.choices(ends, (4, 3, 3, 1))[0]()
        if topic not in self._logs:
            return self._create(topic)
        return self._rng.choices(list(changes), list(changes.values()))[0](topic)

    def _stop(self, broker_epoch: int) -> None:
        self._manager.shut_down(broker_epoch)
        self._node.shut_down()
        self._logs = {}

    def _shut_down(self) -> str:
        self._stop(broker_epoch := next(self._numbers))
        return f"stop {broker_epoch}"

    def _crash(self) -> str:
        self._node.kill()
        self._logs = {}
        return "crash"

    def _checkpoint(self) -> str:
        self._wait(_CONFIG.log_flush_offset_checkpoint_interval_us)
        return "checkpoint"

    def _fail_directory(self) -> str | None:
        online = self._manager.online()
        if len(online) == 1:
            return None
        index = self._rng.choice(list(online))
        online[index].is_offline = True
        self._logs = {topic: log for topic, log in self._logs.items() if log.directory is not online[index]}
        return f"fail {index}"

    def _create(self, topic: str) -> str | None:
        if self._manager.offline_logs():
            return None
        log = self._logs[topic] = self._manager.open(f"{topic}-0", self._topic_ids[topic])
        return f"create {topic} {self._topic_ids[topic]} {self._manager.directories.index(log.directory)}"

    def _delete(self, topic: str) -> str:
        self._manager.delete(self._logs.pop(topic).name)
        self._topic_ids[topic] = str(next(self._numbers))
        return f"delete {topic}"

    def _append(self, topic: str) -> str:
        log, records = self._logs[topic], self._rng.randint(1, 3)
        log.append(RecordBatch(log.end_offset, log.end_offset + records, 0, (), records))
        return f"append {topic} {records}"

    def _roll(self, topic: str) -> str | None:
        log = self._logs[topic]
        if not any(segment.is_active for segment in log.segments()):
            return None
        log.roll(log.end_offset)
        return f"roll {topic}"

    def _trim(self, topic: str) -> str | None:
        log = self._logs[topic]
        offset = self._rng.randint(log.start_offset, log.end_offset)
        if offset == log.start_offset or self._file(log).damaged:
            return None  # The model forgets a corrupt batch below the start.
        log.delete_before(offset)
        return f"trim {topic} {offset}"

    def _remove_segments(self, topic: str) -> str:
        self._logs[topic].remove_old_segments()
        return f"retention {topic}"

    def _damage(self, topic: str) -> str | None:
        log = self._logs[topic]
        offsets = [batch.base_offset for batch in log.batches() if batch.base_offset >= log.start_offset]
        if not offsets:
            return None
        self._file(log).damage(offset := self._rng.choice(offsets))
        return f"damage {topic} {offset}"
