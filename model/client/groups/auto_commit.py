"""Commits a consumer's positions for its application (enable.auto.commit; CommitRequestManager).

It commits at the start of a poll whose interval is over, without waiting. The positions are then those after the
records of earlier polls, so no record is lost if the application finishes them before it polls again. It also commits
before a revocation and on close, and these wait. Each attempt is a `commit-offsets` in the history.

Unlike Kafka's consumer, it neither commits at intervals nor repeats a commit once only a run's last reads are left.
"""

from collections.abc import Callable

from fencepost.histories.event import FAIL, OK
from fencepost.model.client.classification import COMMIT, outcome
from fencepost.model.client.client_process import COORDINATOR_MOVED, ClientProcess
from fencepost.model.client.groups.membership import Membership
from fencepost.model.client.read_epochs import ReadEpochs
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import OffsetCommitRequest, OffsetCommitResponse, TopicPartition, partition_name

_RETRIABLE = (*COORDINATOR_MOVED, errors.COORDINATOR_LOAD_IN_PROGRESS)


class _Commit:
    """One commit with its retries. why: for the history. It is not retried after `until_us`."""

    __slots__ = ("failures", "then", "until_us", "why")

    def __init__(self, why: str, until_us: int, then: Callable[[bool], None]) -> None:
        self.why = why
        self.until_us = until_us
        self.then = then
        self.failures = 0


class AutoCommit:
    """The automatic commits of one member."""

    def __init__(self, client: ClientProcess, member: Membership, read_epochs: ReadEpochs) -> None:
        self._client = client
        self._member = member
        self._read_epochs = read_epochs
        self._is_running = False
        self._committed: set[tuple[TopicPartition, int]] = set()
        self.restart_interval()

    def restart_interval(self) -> None:
        self._due_us = self._client.now_us + self._client.config.auto_commit_interval_us

    def commit_if_due(self) -> None:
        """Begin a commit if the interval is over and the last such commit has ended."""
        if self._client.now_us >= self._due_us and not self._is_running and not self._client.has_finished:
            self._is_running = True
            self.restart_interval()
            self.commit("interval", 0, self._on_interval_commit)

    def _on_interval_commit(self, is_committed: bool) -> None:
        self._is_running = False

    def commit(self, why: str, retry_us: int, then: Callable[[bool], None]) -> None:
        """Commit, with retries for `retry_us`. Then call `then(whether all positions are committed)`."""
        self._find_coordinator(_Commit(why, self._client.now_us + retry_us, then))

    def _find_coordinator(self, commit: _Commit) -> None:
        if not (offsets := self._member.offsets_to_commit()):
            commit.then(False)
        elif self._client.has_finished and self._committed.issuperset(offsets.items()):
            commit.then(True)  # A slow final read causes a rebalance, whose commit would outdate that read each time.
        else:
            self._client.coordinators.find(self._member.group, None, self._send, commit)

    def _send(self, coordinator: int | None, commit: _Commit) -> None:
        client, member = self._client, self._member
        offsets = member.offsets_to_commit()
        if coordinator is None or not offsets:
            self._retry(commit)
            return
        request, value = member.commit_of(offsets, self._read_epochs, client.principal)
        process = client.background.invoke("commit-offsets", member.group, {**value, "auto": commit.why})
        client.ask(coordinator, "group", request, self._on_response, coordinator, request, process, commit)

    def _retry(self, commit: _Commit) -> None:
        if self._client.now_us < commit.until_us:
            self._client.schedule(self._client.config.backoff_us(commit.failures), self._find_coordinator, commit)
            commit.failures += 1
        else:
            commit.then(False)

    def _on_response(
        self,
        response: OffsetCommitResponse | None,
        coordinator: int,
        request: OffsetCommitRequest,
        process: int,
        commit: _Commit,
    ) -> None:
        """Record the outcome of a commit, and retry it or report it.

        A stale member epoch is retried if the member has got a newer one meanwhile.
        """
        error, member = errors.DISCONNECTED if response is None else response.error, self._member
        if response is None or error is not None:
            self._client.background.complete(process, outcome(COMMIT, error, False), {}, error)
        else:
            self._record_accepted(response, request, process)
        member.note_commit_answer(coordinator, error, request.generation)
        if error in _RETRIABLE or (error == errors.STALE_MEMBER_EPOCH and member.generation > request.generation):
            self._retry(commit)
        else:
            commit.then(response is not None and error is None and not response.refused)

    def _record_accepted(self, response: OffsetCommitResponse, request: OffsetCommitRequest, process: int) -> None:
        accepted = {
            partition: offset for partition, offset, _ in request.offsets if partition[0] not in response.refused
        }
        self._committed = set(accepted.items())
        kept = {partition_name(partition): offset for partition, offset in accepted.items()}
        if not kept:
            self._client.background.complete(process, FAIL, {}, next(iter(response.refused.values())))
            return
        result = {
            "offsets": kept,
            "record_offset": response.record_offset,
            "partition": response.partition,
            **({"refused": dict(response.refused)} if response.refused else {}),
        }
        self._client.background.complete(process, OK, result, None, coordinator_epoch=response.coordinator_epoch)
