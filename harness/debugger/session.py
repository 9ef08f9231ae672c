"""A session of the debugger: where one stands in a stored run, and the commands."""

import shlex
from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager
from functools import partial
from typing import NamedTuple

from fencepost.harness.analysis.sentences import event_sentence
from fencepost.harness.debugger.answers import Answers
from fencepost.harness.debugger.cluster_state import ClusterState
from fencepost.harness.debugger.kafka_tools import TOOLS, ask
from fencepost.harness.debugger.positions import KINDS, MESSAGE, Place, Places
from fencepost.harness.debugger.stored_run import StoredRun
from fencepost.harness.debugger.views import print_cluster, print_node, print_partition
from fencepost.harness.debugger.what_if import with_setting, without_fault
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import count
from fencepost.histories.durations import seconds
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.histories.suggestions import did_you_mean

#: So many causes are told if nobody asks for more.
_CAUSES = 6
#: How wide the commands' usage is in the list of them.
_USAGE = 34
_MOMENTS = ("violation", "start", "end")


class Command(NamedTuple):
    """usage: what follows its name. about: what it does. run: takes the words that follow."""

    usage: str
    about: str
    run: Callable[[Sequence[str]], None]


class Session:
    """Takes lines of commands and prints what they ask for.

    watching: gives a context that shows how far long work is.
    """

    def __init__(self, run: StoredRun, page: Printer, watching: Callable[[],
        AbstractContextManager[ProgressListener]]) -> None:
        self.run = run
        self.is_over = False
        self._page = page
        self._watching = watching
        self._places = Places(run)
        self._names = self._places.describer.names
        self._answers = Answers(run, page, self._places)
        #: The event that decides that a rule is broken -> the violation.
        self._broken = {violation["events"][-1]: violation
                        for violation in reversed(run.violations) if violation.get("events")}
        self.place: Place = self._places.at_time(0)
        self._state: ClusterState | None = None
        self.commands: dict[str, Command] = {
            "next": Command("[KIND] [WORD]...", f"the next {', '.join(KINDS)} or {MESSAGE} that has these words",
                            partial(self._step, self._places.next, "after")),
            "back": Command("[KIND] [WORD]...", "the one before", partial(self._step, self._places.back, "before")),
            "goto": Command("TIME|EVENT", "a time (12.5s), an event (#3617), violation, start or end", self._goto),
            "why": Command("[N]", "what led to where you stand, the nearest cause first", self._why),
            "show": Command("[NODE|PARTITION]", "what is decided, and what each node believes", self._show),
            "messages": Command("[WORD]...", "the last that arrived, and those on their way", self._messages),
            "diff": Command("TIME [TIME] [WORD]...", "what has changed between two times, or since one", self._diff),
            "faults": Command("", "the faults of this run, by number", lambda _: self._answers.faults()),
            "what-if": Command("without N|NAME=VALUE", "how it goes on from here without a fault, or with a setting",
                               self._what_if),
            **{tool: Command(" ".join((*flags, *(f"[{option} ...]" for option in options))), "as Kafka prints it now",
                             partial(self._ask, tool)) for tool, (flags, options) in TOOLS.items()},
            "help": Command("", "this list", self._help),
            "quit": Command("", "leave", self._quit),
        }

    def begin(self) -> None:
        """Say what the run is, and go to its first violation, if it has one."""
        run = self.run
        found = ", ".join(dict.fromkeys(violation["rule"] for violation in run.violations))
        self._page.listed("note", run.notes, style="yellow")
        self._page.line(
            (str(run.run_directory), "bold"), f"  {run.spec.mode} seed {run.spec.seed}, {seconds(run.end_us)}, "
            f"{count(len(run.events), 'event')}  ",
            (f"{run.verdict.upper()}  {found}".rstrip(), "" if run.verdict == "valid" else "bold red"), hang=2)
        if found:
            self._go(self._moment("violation"))

    # --- lines --------------------------------------------------------------------------------------------------------

    def refit(self) -> None:
        """The terminal may have another width now."""
        self._page.fit()

    @property
    def prompt(self) -> str:
        """Where one stands: the time, and how many of the events have happened."""
        return f"{seconds(self.place.time_us)}  {self.place.events}/{len(self.run.events)}> "

    def take(self, line: str) -> None:
        """Do what a line says. Raises InputError, in one line, for what it cannot."""
        try:
            words = shlex.split(line, comments=line.lstrip().startswith("#"))
        except ValueError as error:
            raise InputError(f"{line.strip():.60}: {str(error).lower()}") from None
        if words:
            name = self._meant(words[0])
            if name is None:
                raise InputError(
                    f"{words[0]:.60}: no such command; {did_you_mean(words[0], self.commands, listed_by='help')}")
            self.commands[name].run(words[1:])

    def _meant(self, typed: str) -> str | None:
        """The command of that name, or the first that begins so."""
        name = typed.lower().removesuffix(".sh")
        return name if name in self.commands else next((one for one in self.commands if one.startswith(name)), None)

    def completions(self, words: Sequence[str]) -> Iterable[str]:
        """What may stand as the next word behind these."""
        if not words:
            return self.commands
        name = self._meant(words[0])
        things = [*self._nodes(), *self._now().partitions]
        if name in ("next", "back"):
            return [*(KINDS if len(words) == 1 else ()), *([MESSAGE] if len(words) == 1 else []), *things]
        if name in TOOLS:
            return [word for words_of_kind in TOOLS[name] for word in words_of_kind]
        return {"goto": _MOMENTS, "show": things, "messages": things, "diff": [*_MOMENTS, *things],
                "what-if": ["without"] if len(words) == 1 else []}.get(name or "", [])

    # --- moving -------------------------------------------------------------------------------------------------------

    def _go(self, place: Place) -> None:
        """Stand there, and say what is there."""
        if place.time_us != self.place.time_us:
            self._state = None
        self.place = place
        time, at = (f"{seconds(place.time_us)}  ", "bold"), place.at
        if at is None:
            before = self.run.events[place.events - 1] if place.events else None
            words = "nothing has happened yet" if before is None else (
                f"last, at {seconds(before.time_us)}: {event_sentence(before, self._places.describer)}")
            self._page.line(time, (words, "dim"), hang=4)
        elif isinstance(at, Event):
            self._page.line(time, (f"#{at.index}  ", "dim"), event_sentence(at, self._places.describer), hang=4)
            if at.index in self._broken:
                self._page.line((f"    this breaks {self._broken[at.index]['rule']}", "bold red"))
        else:
            self._page.line(time, self._places.message_words(at), hang=4)

    def _step(
        self, find: Callable[[Place, str, Sequence[str]], Place | None], where: str, words: Sequence[str]
    ) -> None:
        kinds = (*KINDS, MESSAGE)
        kind, *rest = words if words and words[0].removesuffix("s") in kinds else ("event", *words)
        place = find(self.place, kind.removesuffix("s"), rest)
        if place is None:
            says = f" that says {' '.join(rest)}" if rest else ""
            raise InputError(f"there is no {kind}{says} {where} this; one can step by {', '.join(kinds)}")
        self._go(place)

    def _moment(self, word: str) -> Place:
        """The place that a word means."""
        events = self.run.events
        if word in ("start", "end"):
            return self._places.at_time(0 if word == "start" else self.run.end_us)
        if word == "violation" and self.run.violations and self.run.violations[0].get("events"):
            return self._places.at_event(self.run.violations[0]["events"][-1])
        if word.startswith("#"):
            if not word[1:].isdecimal() or int(word[1:]) >= len(events):
                raise InputError(f"{word:.60}: events are numbered from #0 to #{len(events) - 1}")
            return self._places.at_event(int(word[1:]))
        return self._places.at_time(self.run.time_us(word))

    def _goto(self, words: Sequence[str]) -> None:
        if len(words) != 1:
            raise InputError("goto: say where to, such as goto 12.5s, goto violation, goto #3617")
        self._go(self._moment(words[0]))

    # --- looking ------------------------------------------------------------------------------------------------------

    def _now(self) -> ClusterState:
        if self._state is None:
            self._state = self.run.at(self.place.time_us)
        return self._state

    def _nodes(self) -> dict[str, int]:
        """Names as they are typed -> node ids."""
        return {self._names(node).lower().replace(" server", "").replace(" ", "-"): node
                for node in self._now().cluster.network.nodes}

    def _show(self, words: Sequence[str]) -> None:
        state, nodes = self._now(), self._nodes()
        thing = "-".join(words).lower()
        if not words:
            print_cluster(self._page, state, self._names)
        elif thing in nodes or (thing.isdecimal() and int(thing) in nodes.values()):
            print_node(self._page, state, self._names, self._places, nodes[thing] if thing in nodes else int(thing))
        elif thing in state.partitions:
            print_partition(self._page, state, self._names, thing)
        else:
            raise InputError(f"{thing:.60}: no such node or partition now; "
                             f"{did_you_mean(thing, [*nodes, *state.partitions], listed_by='show')}")

    def _why(self, words: Sequence[str]) -> None:
        if words and not words[0].isdecimal():
            raise InputError(f"why {words[0]:.60}: it takes how many causes to tell, such as why 20")
        if self.place.at is None:
            if not self.place.events:
                raise InputError("nothing has happened yet; go to an event first, such as by next")
            self._go(self._places.at_event(self.place.events - 1))
        at = self.place.at
        assert at is not None
        broken = self._broken.get(at.index) if isinstance(at, Event) else None
        self._answers.why(at, broken, int(words[0]) if words else _CAUSES)

    def _messages(self, words: Sequence[str]) -> None:
        self._answers.messages(self.place, words)

    def _diff(self, words: Sequence[str]) -> None:
        if not words:
            raise InputError("diff: say since when, such as diff 12.5s, diff 12.5s 13s, diff 12.5s violation orders-0")
        times = 2 if words[1:] and (words[1] in _MOMENTS or words[1][:1] in "#0123456789") else 1
        before, *after = (self.run.at(self._moment(word).time_us) for word in words[:times])
        self._answers.diff(before, after[0] if after else self._now(), words[times:])

    def _ask(self, tool: str, words: Sequence[str]) -> None:
        for line in ask(self._now(), tool, words):
            self._page.line(line, hang=4)

    def _what_if(self, words: Sequence[str]) -> None:
        text, time_us = " ".join(words), self.place.time_us
        name, equals, value = text.partition("=")
        with self._watching() as watch:
            if equals:
                outcome = with_setting(self.run, time_us, name.strip(), value.strip(), watch)
            elif words[:1] == ["without"] and len(words) == 2 and words[1].isdecimal() and (
                    int(words[1]) < len(self.run.spec.faults or ())):
                outcome = without_fault(self.run, time_us, int(words[1]), watch)
                text = f"without fault {words[1]} ({(self.run.spec.faults or [])[int(words[1])]['kind']})"
            else:
                raise InputError("what-if: say without and the number of a fault (`faults` lists them), or a setting, "
                                 "such as min.insync.replicas=1")
        self._answers.outcome(text, time_us, outcome)

    # --- the rest -----------------------------------------------------------------------------------------------------

    def _help(self, words: Sequence[str]) -> None:
        for name, command in self.commands.items():
            usage = f"  {name} {command.usage}".rstrip()
            if len(usage) > _USAGE - 2:
                self._page.line((usage, "bold"), hang=6)
                usage = ""
            self._page.line((f"{usage:<{_USAGE}}", "bold"), command.about, hang=_USAGE)
        self._page.line("The first letters of a command are enough. An empty line steps once more.")

    def _quit(self, words: Sequence[str]) -> None:
        self.is_over = True
