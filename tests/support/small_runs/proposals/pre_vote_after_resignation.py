"""KAFKA-20895: a follower whose leader has resigned grants pre-votes."""

from fencepost.plugin import EndQuorumEpochRequest, RaftReplica


class GrantAfterResignation(RaftReplica):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self._resigned_epoch = -1
        self.host.on(EndQuorumEpochRequest, self._note_resignation)

    def _note_resignation(self, request, sender):
        self._resigned_epoch = request.leader_epoch

    def may_grant_pre_vote(self, request):
        if self._resigned_epoch == self.epoch:
            return self.is_up_to_date(request)
        return super().may_grant_pre_vote(request)
