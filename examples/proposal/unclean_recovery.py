"""KIP-966's unclean recovery: if no replica is known to be complete, ask all for their logs, and elect the longest."""

from typing import NamedTuple

from fencepost.plugin import Election, LeaderElection, ReplicaManager


class GetLogInfo(NamedTuple):
    partition: str


class ReportsLogs(ReplicaManager):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.host.answer(GetLogInfo, self._log_info)

    def _log_info(self, request: GetLogInfo, sender: int):
        replica = self.partitions.get(request.partition)
        return replica and (replica.log.epoch_at(replica.log.end_offset - 1), replica.log.end_offset)


class LongestLog(LeaderElection):
    waives = ("ElectionIsClean",)

    def choose_leader(self, election: Election) -> int | None:
        name = election.partition
        if election.isr or election.eligible or len(election.replicas) == 1:
            self.host.state.pop(name, None)
            return super().choose_leader(election)
        if name not in self.host.state:
            self.host.state[name] = {}
            for broker in election.replicas:
                self._ask(broker, name, self.host.state[name])
        logs = self.host.state[name]
        if any(broker not in logs or broker not in election.live for broker in election.replicas):
            return None
        del self.host.state[name]
        return max(election.replicas, key=logs.get)

    def _ask(self, broker: int, name: str, logs: dict) -> None:
        if self.host.state.get(name) is logs:  # otherwise this recovery is over
            self.host.send(broker, GetLogInfo(name), self._note, broker, name, logs)

    def _note(self, log_info, broker: int, name: str, logs: dict) -> None:
        if log_info is None:
            self.host.set_timer("100ms", self._ask, broker, name, logs)
        else:
            logs[broker] = log_info
            self.elect_again()
