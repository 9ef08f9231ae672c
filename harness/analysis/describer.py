"""The context that is needed to describe a history's events: node names, injected faults and ZooKeeper sessions."""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.text.words import NodeNames
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.vocabulary import MARKS
from fencepost.nemesis.kinds import KINDS

#: A process fault with one of these traits ends when the node runs again.
_STOPS = Trait.PAUSES_PROCESS | Trait.KILLS_PROCESS | Trait.SHUTS_DOWN_PROCESS


def fault_nodes(fault: Event) -> list[int]:
    """Return the nodes that a fault hit, without duplicates."""
    nodes = fault.value.get("nodes", []) if isinstance(fault.value, dict) else []
    return list(dict.fromkeys([*nodes, *([fault.node] if fault.node is not None else [])]))


class Describer:
    """Indexes one history and describes its faults. `sentences.event_sentence` describes all other events.

    faults: the faults that were injected, in time order. session_owners: the broker of each ZooKeeper session.
    """

    def __init__(self, header: dict[str, Any], events: Sequence[Event]) -> None:
        self.names = NodeNames(header)
        self.faults: list[Event] = []
        self.session_owners: dict[int, int] = {}
        #: (node, "node-started" or "node-resumed") -> the times of these events
        self._recoveries_us: dict[tuple[int, str], list[int]] = {}
        self._early_ends_us: dict[int | None, int] = {}
        self._heal_us = events[-1].time_us if events else 0
        for event in events:
            self._index(event)

    def _index(self, event: Event) -> None:
        if event.type == FAULT:
            if event.f == "heal":
                self._heal_us = event.time_us
            elif event.f == "ended-early":
                self._early_ends_us[event.value["ended"]] = event.time_us
            elif event.f not in MARKS and event.error is None:
                self.faults.append(event)
        elif event.f == "broker-registered" and event.node is not None:
            self.session_owners[event.value["session"]] = event.node
        elif event.f in ("node-started", "node-resumed") and event.node is not None:
            self._recoveries_us.setdefault((event.node, event.f), []).append(event.time_us)

    def end_us(self, fault: Event) -> int | None:
        """Return the time at which a fault ended, or None if it lasted to the end of the run."""
        value = fault.value if isinstance(fault.value, dict) else {}
        nodes = fault_nodes(fault)
        if has_trait(fault.f, _STOPS) and KINDS[fault.f].plane == "process" and nodes:
            recovery = "node-resumed" if has_trait(fault.f, Trait.PAUSES_PROCESS) else "node-started"
            times_us = self._recoveries_us.get((nodes[0], recovery), ())
            return next((time_us for time_us in times_us if time_us > fault.time_us), None)
        if value.get("fault") in self._early_ends_us:
            return self._early_ends_us[value["fault"]]
        return None if value.get("remains") else min(fault.time_us + int(value.get("duration_us", 0)), self._heal_us)

    def fault_words(self, fault: Event) -> str:
        """Return a sentence that says which nodes a fault hit, how, and for how long."""
        value = fault.value if isinstance(fault.value, dict) else {}
        nodes = fault_nodes(fault)
        end_us = self.end_us(fault)
        span = f"from {seconds(fault.time_us)} " + ("on" if end_us is None else f"to {seconds(end_us)}")
        if end_us is not None and seconds(end_us) == seconds(fault.time_us):
            span = f"at {seconds(fault.time_us)}, for less than 1 ms"
        kind = KINDS.get(fault.f)
        if kind is not None and kind.description is not None:
            when = span if kind.lasts else f"at {seconds(fault.time_us)}"
            texts = self._placeholders(nodes, value)
            try:
                return f"{kind.description.format_map(texts)} {when}"
            except KeyError as error:
                raise KeyError(
                    f"the description of the kind {kind.name} has the placeholder {{{error.args[0]}}}, "
                    f"but this fault has only {', '.join(sorted(texts))}"
                ) from None
        return f"{self._directed_words(fault.f, nodes, value)} {span}"

    def _placeholders(self, nodes: list[int], value: dict[str, Any]) -> dict[str, str]:
        """Return the texts for the placeholders in a kind's `description`."""
        texts = {"nodes": self.names.all(nodes), "others": self._peers(nodes, value), "replicas": "other replicas"}
        for name, given in value.items():
            if name.endswith("_us"):
                texts[name] = f"{given / 1_000:g} ms"
            elif name.endswith("_ppm"):
                texts[name] = f"{given / 10_000:+g} %"
            elif name.endswith("_per_mille"):
                texts[name] = f"{given / 10:g} %"
            elif name == "replicas":
                texts[name] = f"the replicas {', '.join(map(str, given))}"
            else:
                texts.setdefault(name, str(given))
        return texts

    def _peers(self, nodes: list[int], value: dict[str, Any]) -> str:
        """Name the nodes at the other end of the fault's links."""
        ends = {end for link in value.get("links") or [] for end in link}
        return "itself" if len(ends) == 1 and ends == set(nodes) else self.names.all(sorted(ends - set(nodes)))

    def _directed_words(self, kind: str, nodes: list[int], value: dict[str, Any]) -> str:
        """Describe a fault whose sentence depends on the direction of its links, or a kind without a description."""
        targets, links = self.names.all(nodes), value.get("links") or []
        if kind == "one-way":
            inward = any(destination in nodes for _, destination in links)
            return f"nothing reached {targets}" if inward else f"nothing that {targets} sent arrived"
        if kind == "slow":
            sends = [source in nodes for source, _ in links]
            route = "between {} and {}" if len(set(sends)) > 1 else "from {} to {}" if sends[0] else "from {1} to {0}"
            delay = f"{value['latency_us'] / 1_000:g} ms"
            return f"everything {route.format(targets, self._peers(nodes, value))} took {delay} longer"
        return f"{kind} hit {targets}"
