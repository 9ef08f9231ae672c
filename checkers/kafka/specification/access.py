"""Checks that each allowed or denied request fits the ACLs. In real time, all clients are super users.

Examples of violations:

- DenialEnforced: an ACL that denies User:client2 WRITE on clicks is acknowledged. Seconds later and without a fault, a
  produce of client 2 to clicks succeeds.
- NoFalseRefusal: a DENY ACL is deleted, and its client is still denied seconds later.

*DenialEnforced.* A produce needs WRITE on the topic, and a poll needs READ on the topics that it returns. An offset
commit needs READ on the group and on each topic. Reading offsets needs DESCRIBE. A topic's settings need
DESCRIBE_CONFIGS or ALTER_CONFIGS. A produce with acks=0 has no response and is not checked.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.permissions import Checked, has_authorizer, needed_permissions
from fencepost.checkers.kafka.refusals.checker import FALSE_REFUSAL
from fencepost.checkers.kafka.registers.rules import ACKNOWLEDGED
from fencepost.checkers.kafka.specification.checker import ObjectChecker, Sighting, answering
from fencepost.checkers.kafka.specification.objects import Acl, Acls
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

DENIAL = Rule("DenialEnforced", "No request succeeds that the ACLs forbid.", "KIP-801", layer=Layer.CLIENTS)


class Access(ObjectChecker):
    """Checks the ACLs of each resource."""

    name = "access"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (DENIAL, FALSE_REFUSAL, ACKNOWLEDGED)
    other_claims = MappingProxyType({FALSE_REFUSAL: ClaimKind.RECOVERY})
    targets = (HistorySource.SIMULATION,)
    tapped_rules = rules
    due = MappingProxyType({DENIAL: ev.Produce})
    consumes = frozenset({ev.CreateAcl.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return super().is_wanted(header) and has_authorizer(header)

    def is_due(self, event: Event) -> bool:
        if not isinstance(event, ev.Produce) or event.type != OK or not event.acks:
            return False
        acls = self.state.timeline.all(ev.CreateAcl, key=f"topic:{topic_of(event.key)}")
        return any(acl.type == OK for acl in acls) and self._super_users.isdisjoint(self.header.principals)

    @property
    def _super_users(self) -> set[str]:
        return set(self.header.properties.get("super.users", "").split(";"))

    def collect(self) -> None:
        principals = dict(zip(self.header.clients, self.header.principals, strict=True))
        principals = {
            client: principal for client, principal in principals.items() if principal not in self._super_users
        }
        is_in_zookeeper = self.header.consumer_config.get("offsets.storage") == ev.ZOOKEEPER
        for call in self.state.calls.of(*Checked.__args__):
            if is_in_zookeeper and isinstance(call.asked, ev.CommitOffsets | ev.FetchOffsets):
                continue  # No broker takes part.
            if (principal := principals.get(call.client or 0)) is not None:
                self._take_request(call, principal)
        for listing in self.state.calls.of(ev.DescribeAcls):
            if listing.is_ok:
                resource, entries = listing.asked.key, sorted(listing.answer.entries)
                listed = tuple(sorted(Acl(resource, *entry.rsplit(" ", 2)) for entry in entries))
                self._add_read(resource, "describe", listed, listing, ACKNOWLEDGED, f"a read listed {entries}")
        for change in self.state.calls.of(ev.AclChange):
            asked, is_new = change.asked, isinstance(change.asked, ev.CreateAcl)
            acl = Acl(asked.key, asked.principal, asked.operation, asked.permission)
            words = f"the ACL {' '.join(acl[1:])} of {asked.key} was {'created' if is_new else 'deleted'}"
            for subject in (subject for subject in self.reads if subject.applies(asked.key)):
                self.add_write(subject, "create" if is_new else "delete", acl, change, words)
        if self._is_open:
            self.reads = {
                subject: reads
                for subject, reads in self.reads.items()
                if self.writes[subject] or any(map(self._is_unchecked_denial, reads))
            }

    def _is_unchecked_denial(self, read: Sighting) -> bool:
        """Whether a denial must be compared with the ACLs here, because the history lacks the brokers' decisions.

        With those decisions, the checker of refusals does that. Commits are left out, because Java's consumer can fail
        a commit if another topic of its subscription is denied.
        """
        return read.f == "deny" and not self.header.offers(ev.Authorised.F) and read.began.f != ev.CommitOffsets.F

    @property
    def _is_open(self) -> bool:
        return self.header.properties.get("allow.everyone.if.no.acl.found") == "true"

    def _take_request(self, call: ClientCall[Checked], principal: str) -> None:
        f, rule, outcome = ("allow", DENIAL, "succeeded") if call.is_ok else ("deny", FALSE_REFUSAL, "was denied")
        needed = (
            list(needed_permissions(self.header, call.asked, call.answer))
            if call.is_ok or _is_denied(call.answer)
            else []
        )
        if not call.is_ok:  # The error names only the type of the resource.
            needed = [
                permission
                for permission in needed
                if call.answer.error == f"{permission[1].upper()}_AUTHORIZATION_FAILED"
            ]
        if not call.is_ok and len(needed) != 1:
            return
        for action, kind, name in needed:
            words = f"a {call.asked.f} of {principal} {outcome}, which needs {action} on {kind}:{name}"
            self._add_read(f"{kind}:{name}", f, (principal, action), call, rule, words)

    def _add_read(
        self, resource: str, f: str, seen: object, call: ClientCall[ev.KafkaOperation], rule: Rule, words: str
    ) -> None:
        stale = self.state.disturbances.of_copies(answering(self.state, call.answer))
        read = Sighting(f, seen, call.asked, call.answer, rule, words, stale, is_of_copy=True)
        self.reads[Acls(resource, self._is_open)].append(read)


def _is_denied(answer: Event) -> bool:
    """A poll also fails for an earlier request of its consumer."""
    return not isinstance(answer, ev.Poll) and (answer.error or "").endswith("AUTHORIZATION_FAILED")
