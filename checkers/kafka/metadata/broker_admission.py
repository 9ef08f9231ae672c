"""When the active controller lets a broker take part, and when it lets it go (KIP-631), in KRaft mode.

*BrokersCaughtUpFirst.* A broker is unfenced only once it has reported that it has applied its own registration; else it
may lead partitions of which it has not heard. A broker that shuts down may go only once every active broker has
reported the change that took its leaderships away. Example: broker 3 goes while broker 1 still names it as the leader
of orders-0: clients are sent to a broker that is gone.

*ShutdownAwaitsOneChange.* That change is all that a broker which shuts down has to wait for; if it waited for later
ones too, a busy log would hold it up for ever (KAFKA-14292). Example: broker 3 is taken out of the ISRs at offset 90,
and may go when everybody has applied offset 97. Judged where one controller did both.

*ShutdownLeadsNothing.* Who shuts down in order goes only once it leads nothing. Example: broker 3 leads orders-0 and is
let go at once: nobody leads the partition until somebody notices, although broker 1 could have taken over.

*NoSpuriousFencing.* A broker is fenced for its silence only if it has been silent: nothing came from it for a session,
be the controller too busy to answer. Example: heartbeats of broker 3 lie in the queue of controller 101 for 2 s, time
out there, and the broker is fenced and leaves every ISR (KAFKA-15019).
"""

from typing import Any

from fencepost.checkers.core.rule import (
    WITH_QUORUM,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

CAUGHT_UP = Rule(
    "BrokersCaughtUpFirst",
    "A broker is unfenced only after it has applied its own registration, and may shut down only after all active "
    "brokers know that it leads nothing.",
    "KIP-631", modes=WITH_QUORUM)
ONE_CHANGE = Rule(
    "ShutdownAwaitsOneChange",
    "A controlled shutdown waits only for the change that moved the broker's leaderships, not for later ones.",
    "KAFKA-14292", modes=WITH_QUORUM)
LEADS_NOTHING = Rule(
    "ShutdownLeadsNothing", "A controlled shutdown ends only when the broker leads no partition.",
    "KIP-631", modes=WITH_QUORUM)
NOT_SPURIOUS = Rule(
    "NoSpuriousFencing",
    "The controller fences a broker for silence only if no heartbeat has arrived for a whole session.",
    "KAFKA-15019", modes=WITH_QUORUM)



class BrokerAdmission(BaseChecker):
    """Checks the rules above against what the controller had been told."""

    name = "broker-admission"
    rules = (CAUGHT_UP, ONE_CHANGE, LEADS_NOTHING, NOT_SPURIOUS)
    views = (View.QUORUM,)
    needs = frozenset({"broker-changed"})
    consumes = needs | {"controller-claimed", "metadata-write"}

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: An operation with more records than this is written in several batches.
        self._batch = int((header.get("properties") or {}).get("fencepost.controller.max.records.per.batch", 10_000))
        self._session_us = int((header.get("timing") or {}).get("broker_session_timeout_us", 0))
        #: (controller, broker that it takes out of the ISRs) -> the last offset of that, and its event
        self._leaving: dict[tuple[int | None, int], tuple[int, int]] = {}

    def feed(self, event: Event) -> None:
        if event.f == "broker-changed":
            self._check_caught_up(event)
            self._check_awaited(event)
            self._check_leads_nothing(event)
            self._check_silence(event)
        elif event.f == "metadata-write":
            self._note_leaving(event)
        else:
            # What a controller knew of shutdowns under way ends with its epoch.
            self._leaving = {key: noted for key, noted in self._leaving.items() if key[0] != event.node}

    def _note_leaving(self, event: Event) -> None:
        value = event.value
        for kind, fields in value["records"]:
            if kind == "BrokerRegistrationChangeRecord" and fields["in_controlled_shutdown"]:
                if value["end_offset"] - value["base_offset"] < self._batch:
                    self._leaving[event.node, fields["broker_id"]] = (value["end_offset"] - 1, event.index)
            elif kind == "RegisterBrokerRecord":
                self._leaving.pop((event.node, fields["broker_id"]), None)

    def _check_awaited(self, event: Event) -> None:
        value = event.value
        noted = self._leaving.pop((event.node, value["broker"]), None)
        if noted is not None and value["state"] != "UNFENCED" and value["awaited_offset"] > noted[0]:
            self.report(
                ONE_CHANGE, f"At {seconds(event.time_us)} controller {event.node} ended the controlled shutdown of "
                f"broker {value['broker']} when all others had applied offset {value['awaited_offset']}, although "
                f"offset {noted[0]} took its leaderships away (event {noted[1]})", event, (noted[1],))

    def _check_leads_nothing(self, event: Event) -> None:
        leads = event.value.get("leads")
        if leads:
            broker = event.value["broker"]
            self.report(
                LEADS_NOTHING, f"At {seconds(event.time_us)} controller {event.node} let broker {broker} shut down, "
                f"which still led {', '.join(leads)}", event, (), broker, leads[0])

    def _check_silence(self, event: Event) -> None:
        broker, silent_us = event.value["broker"], event.value.get("silent_us")
        if silent_us is not None and silent_us < self._session_us:
            self.report(
                NOT_SPURIOUS, f"At {seconds(event.time_us)} controller {event.node} fenced broker {broker} for its "
                f"silence, although a heartbeat had come from it {seconds(silent_us)} before; its session lasts "
                f"{seconds(self._session_us)}", event, (), broker)

    def _check_caught_up(self, event: Event) -> None:
        value = event.value
        behind = [broker for broker, offset in value["reported"] if offset < value["awaited_offset"]]
        if behind:
            did = "unfenced" if value["state"] == "UNFENCED" else "ended the controlled shutdown of"
            self.report(
                CAUGHT_UP, f"At {seconds(event.time_us)} controller {event.node} {did} broker {value['broker']}, "
                f"although broker {behind[0]} had not reported that it has applied offset {value['awaited_offset']}",
                event, (), behind[0])
