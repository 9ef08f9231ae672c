"""A debugger session: the current position in a stored run, and the commands.

A *position* is a time, with the number of events up to it; it may be `at` one event or one message. The commands move
it, or ask about it. The cluster's state there comes from a replay, and is kept until the time changes.
"""

import shlex
from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager
from functools import partial
from typing import NamedTuple

from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.harness.results.debugger.answers import Answers
from fencepost.harness.results.debugger.kafka_tools import TOOLS, group_ids, run_tool
from fencepost.harness.results.debugger.metadata import MetadataViews
from fencepost.harness.results.debugger.positions import KINDS, MESSAGE, Position, Positions
from fencepost.harness.results.debugger.recorded_commands import RecordedCommands, Reruns
from fencepost.harness.results.debugger.recorded_run import RecordedRun
from fencepost.harness.results.debugger.stored_run import StoredRun
from fencepost.harness.results.debugger.transactions import coordinated, print_transactions
from fencepost.harness.results.debugger.views import print_cluster, print_node, print_partition
from fencepost.harness.results.debugger.what_if import WhatIfChange, with_setting, without_fault
from fencepost.harness.results.violations.order import explained_first
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.simulation.cluster_state import ClusterState
from fencepost.harness.spec.plugins.plugin import changed_words
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.vocabulary.procedures import StepBegan
from fencepost.model.raft.metadata_log import LOG_FILE

#: The default number of causes that `why` prints.
_CAUSES = 6
#: The default number of events that `events` prints on each side.
_EVENTS = 5
#: The width of the usage column in `help`.
_USAGE = 34
#: The commands that need no replay of the model, and so work for a run on real servers.
_OF_HISTORY = ("next", "back", "goto", "why", "step", "events", "diff", "faults")
_MOMENTS = ("violation", "start", "end")


class Command(NamedTuple):
    """One command of the debugger.

    usage: the syntax of the arguments.
    about: the help text.
    run: takes the arguments.
    """

    usage: str
    about: str
    run: Callable[[Sequence[str]], None]


class Session:
    """Executes the debugger's commands on one stored run, and prints their output.

    watching: creates a context that shows the progress of a long operation.
    reruns: for a run of whole Kafka.
    """

    def __init__(
        self,
        run: RecordedRun,
        printer: Printer,
        watching: Callable[[], AbstractContextManager[ProgressListener]],
        reruns: Reruns | None = None,
    ) -> None:
        self.run = run
        self.is_over = False
        self._printer = printer
        self._watching = watching
        self._positions = Positions(run)
        self._names = self._positions.history_index.names
        self._answers = Answers(run, printer, self._positions)
        violations = explained_first(run.reported)
        #: The violation that the run's result explains.
        self._explained = violations[0] if violations else None
        #: index of a violation's last event -> the violation
        self._violations = {violation.events[-1]: violation for violation in reversed(violations) if violation.events}
        self.position: Position = self._positions.at_time(0)
        self._state: ClusterState | None = None
        self._step_number = 0
        self.commands: dict[str, Command] = {
            "next": Command(
                "[KIND] [WORD]...",
                f"go to the next {', '.join(KINDS)} or {MESSAGE} with these words",
                partial(self._step, self._positions.next, "after"),
            ),
            "back": Command(
                "[KIND] [WORD]...", "like next, but go backwards", partial(self._step, self._positions.back, "before")
            ),
            "goto": Command(
                "TIME|EVENT", "go to a time (12.5s), event (#3617), step N, violation, start or end", self._goto
            ),
            "why": Command("[N]", "list the causes of the current event, the latest first", self._why),
            "show": Command(
                "[NODE|PARTITION|GROUP|ID]", "show the committed metadata and each node's view", self._show
            ),
            "compare": Command("NODE NODE [WORD]...", "list where two nodes' metadata and logs differ", self._compare),
            "step": Command(
                "[N]", "go to a step that `why` lists, or the next, and name the model's handler", self._go_to_step
            ),
            "messages": Command("[WORD]...", "list the last messages and those in flight", self._messages),
            "events": Command("[N]", "list the N events before and after this position", self._events),
            "metadata": Command(
                "[NODE] [WORD]...", "list a node's metadata; by default the controller's", self._metadata
            ),
            "log": Command("[NODE] [WORD]...", "list the end of a node's metadata log, or search it", self._log),
            "diff": Command("TIME [TIME] [WORD]...", "list the changes between two times, or up to now", self._diff),
            "faults": Command("", "list the run's faults with their numbers", lambda _: self._answers.faults()),
            "what-if": Command(
                "without N|NAME=VALUE", "continue from here without a fault, or with another setting", self._what_if
            ),
            **{
                tool: Command(
                    " ".join((*flags, *(f"[{option} ...]" for option in options))),
                    "run Kafka's tool here",
                    partial(self._run_tool, tool),
                )
                for tool, (flags, options) in TOOLS.items()
            },
            "help": Command("", "show this list", self._help),
            "quit": Command("", "leave the debugger", self._quit),
        }
        self._recorded = None
        if not isinstance(run, StoredRun):
            self._recorded = RecordedCommands(run, printer, self._positions, watching, reruns)
            self.commands = self._of_real_servers(self._recorded, has_reruns=reruns is not None)

    def _of_real_servers(self, recorded: RecordedCommands, has_reruns: bool) -> dict[str, Command]:
        def here(usage: str, about: str, answer: Callable[[Position, Sequence[str]], None]) -> Command:
            return Command(usage, about, lambda words: answer(self.position, words))

        own = {
            "show": here(
                "[NODE|PARTITION|GROUP|ID]", "show what the history tells of it; - is not known", recorded.show
            ),
            "step": self.commands["step"]._replace(about="go to a step that `why` lists, or the next"),
            "metadata": here("[WORD]...", "list the committed metadata", recorded.metadata),
            "log": here("[WORD]...", "list the end of the committed metadata log, or search it", recorded.log),
        }
        if has_reruns:
            own |= {
                "logs": here("[NODE] [WORD]...", "list the nearest log lines with these words", recorded.logs),
                "messages": here("[WORD]...", "list the last messages, from a replay", recorded.messages),
                "what-if": here(
                    "without N|NAME=VALUE", "run again without a fault, or with a setting", recorded.what_if
                ),
            }
        # The order decides which command an abbreviation means, so it is that of the model's commands.
        names = [name for name in self.commands if name in (*_OF_HISTORY, *own)]
        return {name: own.get(name) or self.commands[name] for name in (*names, *own, "help", "quit")}

    def begin(self) -> None:
        """Print a summary of the run, and go to the violation that is explained, if any."""
        run = self.run
        broken_rules = ", ".join(dict.fromkeys(violation.rule for violation in explained_first(run.reported)))
        self._printer.listed("note", run.notes, style="yellow")
        self._printer.line(
            (str(run.run_directory), "bold"),
            f"  {run.header.mode} seed {run.header.seed}, {seconds(run.end_us)}, {count(len(run.events), 'event')}  ",
            (f"{run.verdict.upper()}  {broken_rules}".rstrip(), "" if run.verdict == "valid" else "bold red"),
            changed_words(run.spec.plugins, run.spec.kafka_code) if isinstance(run, StoredRun) else "",
            hang=2,
        )
        if broken_rules:
            self._go(self._moment("violation"))

    # --- input --------------------------------------------------------------------------------------------------------

    def refit(self) -> None:
        """Adapt to the terminal's current width."""
        self._printer.fit()

    @property
    def prompt(self) -> str:
        """The current time, and the number of events up to here."""
        return f"{seconds(self.position.time_us)}  {self.position.events}/{len(self.run.events)}> "

    def execute(self, line: str) -> None:
        """Execute one command line. Raises InputError if it is invalid."""
        try:
            words = shlex.split(line, comments=line.lstrip().startswith("#"))
        except ValueError as error:
            raise InputError(f"{line.strip():.60}: {str(error).lower()}") from None
        if words:
            name = self._command_name(words[0])
            if name is None:
                raise InputError(
                    f"{words[0]:.60}: no such command; {did_you_mean(words[0], self.commands, listed_by='help')}"
                )
            self.commands[name].run(words[1:])

    def _command_name(self, typed: str) -> str | None:
        """Return the command with this name, or else the first command with this prefix."""
        name = typed.lower().removesuffix(".sh")
        if name == "exit":
            return "quit"
        return (
            name
            if name in self.commands
            else next((command for command in self.commands if command.startswith(name)), None)
        )

    def completions(self, words: Sequence[str]) -> Iterable[str]:
        """Return the candidates for the word that follows these words."""
        if not words:
            return self.commands
        name = self._command_name(words[0])
        if self._recorded is not None:
            of_command = {"next": [*KINDS], "back": [*KINDS], "goto": [*_MOMENTS], "what-if": ["without"]}
            return of_command.get(name or "") or self._recorded.things(self.position)
        ids = dict.fromkeys(transaction.transactional_id for transaction in coordinated(self._now()))
        things = [*self._nodes(), *self._now().partitions, *ids, *group_ids(self._now())]
        if name in ("next", "back"):
            return [*KINDS, MESSAGE, *things] if len(words) == 1 else things
        if name in TOOLS:
            return [word for words_of_kind in TOOLS[name] for word in words_of_kind]
        return {
            "goto": _MOMENTS,
            "show": [*things, "controller"],
            **dict.fromkeys(("messages", "compare", "metadata", "log"), things),
            "diff": [*_MOMENTS, *things],
            "what-if": ["without"] if len(words) == 1 else [],
        }.get(name or "", [])

    # --- navigation ---------------------------------------------------------------------------------------------------

    def _go(self, position: Position) -> None:
        """Move to a position and describe it."""
        if position.time_us != self.position.time_us:
            self._state = None
        self.position = position
        time, at = (f"{seconds(position.time_us)}  ", "bold"), position.at
        if at is None:
            before = self.run.events[position.events - 1] if position.events else None
            words = "nothing has happened yet"
            if before is not None:
                sentence = event_sentence(before, self._positions.history_index)
                words = f"previous event, at {seconds(before.time_us)}: {sentence}"
            self._printer.line(time, (words, "dim"), hang=4)
        elif isinstance(at, Event):
            self._printer.line(
                time, (f"#{at.index}  ", "dim"), event_sentence(at, self._positions.history_index), hang=4
            )
            if at.index in self._violations:
                self._printer.line((f"    this violates {self._violations[at.index].rule}", "bold red"))
        else:
            self._printer.line(time, self._positions.message_words(at), hang=4)

    def _step(
        self, find: Callable[[Position, str, Sequence[str]], Position | None], where: str, words: Sequence[str]
    ) -> None:
        kinds = (*KINDS, MESSAGE)
        kind, *rest = words if words and words[0].removesuffix("s") in kinds else ("event", *words)
        position = find(self.position, kind.removesuffix("s"), rest)
        if position is None:
            says = f" matching {' '.join(rest)}" if rest else ""
            raise InputError(f"there is no {kind}{says} {where} this point; you can step by {', '.join(kinds)}")
        self._go(position)

    def _moment(self, word: str) -> Position:
        """Return the position for a time, an event number, "start", "end" or "violation"."""
        events = self.run.events
        if word in ("start", "end"):
            return self._positions.at_time(0 if word == "start" else self.run.end_us)
        if word == "violation" and self._explained and self._explained.events:
            return self._positions.at_event(self._explained.events[-1])
        if word.startswith("#"):
            if not word[1:].isdecimal() or int(word[1:]) >= len(events):
                raise InputError(f"{word:.60}: events are numbered from #0 to #{len(events) - 1}")
            return self._positions.at_event(int(word[1:]))
        return self._positions.at_time(self.run.time_us(word))

    def _goto(self, words: Sequence[str]) -> None:
        if len(words) == 2 and words[0] == "step":
            self._go(self._step_of_procedure(words[1]))
        elif len(words) == 1:
            self._go(self._moment(words[0]))
        else:
            raise InputError("goto: give a destination, such as goto 12.5s, goto violation, goto #3617")

    def _step_of_procedure(self, number: str) -> Position:
        begun = {str(step.step): step for step in self._positions.history_index.all(StepBegan)}
        if not begun:
            raise InputError("goto step: this run has no procedure; `step` follows the causes of a violation")
        if number not in begun:
            raise InputError(f"goto step {number:.60}: the operator began the steps 1 to {len(begun)}")
        return self._positions.at_event(begun[number].index)

    def _go_to_step(self, words: Sequence[str]) -> None:
        steps = self._explained.shown_steps if self._explained else ()
        if not steps:
            raise InputError("step: this run has no explained violation; move with `next` or `goto`")
        number = " ".join(words) or str(self._step_number + 1)
        if number not in map(str, range(1, len(steps) + 1)):
            raise InputError(f"step {number:.60}: the steps are numbered from 1 to {len(steps)}")
        self._step_number, step = int(number), steps[int(number) - 1]
        self.position, self._state = self._positions.at_step(step), None
        self._answers.step(self._step_number, step, self.position.at)

    # --- queries ------------------------------------------------------------------------------------------------------

    @property
    def _simulated(self) -> StoredRun:
        assert isinstance(self.run, StoredRun), "see _OF_HISTORY"
        return self.run

    def _now(self) -> ClusterState:
        if self._state is None:
            self._state = self._simulated.at(self.position.time_us)
        return self._state

    def _nodes(self) -> dict[str, int]:
        """Return the node ids by the names that the user types, such as "broker-2"."""
        return {
            self._names(node).lower().replace(" server", "").replace(" ", "-"): node
            for node in self._now().cluster.network.nodes
        }

    def _show(self, words: Sequence[str]) -> None:
        state, nodes = self._now(), self._nodes()
        thing = "-".join(words).lower()
        if not words:
            print_cluster(self._printer, state, self._names)
        elif thing in nodes or (thing.isdecimal() and int(thing) in nodes.values()):
            self._show_node(nodes[thing] if thing in nodes else int(thing))
        elif thing in ("controller", "active-controller"):
            if state.controller is None:
                self._printer.line("no controller is active now")
            else:
                self._show_node(state.controller)
        elif words[0] in ("metadata", "log") and words[0] not in group_ids(state):
            self.commands[words[0]].run(words[1:])
        elif words[0] == LOG_FILE:
            self._log(words[1:])
        elif thing in state.partitions:
            print_partition(self._printer, state, self._names, thing)
        elif transactions := [
            transaction
            for transaction in coordinated(state)
            if thing in ("transactions", transaction.transactional_id.lower())
        ]:
            print_transactions(self._printer, transactions)
        elif " ".join(words) in group_ids(state):
            self._run_tool("kafka-consumer-groups", ["--group", " ".join(words)])
        else:
            ids = [transaction.transactional_id for transaction in coordinated(state)]
            known = [*nodes, "controller", *state.partitions, *group_ids(state), *ids]
            raise InputError(
                f"{thing:.60}: no such node, partition, group or transactional id now; "
                f"{did_you_mean(thing, known, listed_by='show')}"
            )

    def _show_node(self, node: int) -> None:
        print_node(self._printer, self._now(), self._names, self._positions, node)

    def _views(self, terms: Sequence[str] = ()) -> MetadataViews:
        return MetadataViews(self._printer, self._now(), self._names, terms)

    def _take_node(self, arguments: Sequence[str]) -> tuple[int | None, Sequence[str]]:
        """Return the node that the first arguments name, as "broker 2", "broker-2" or "2", and the other arguments."""
        nodes: dict[str, int | None] = {**self._nodes(), "controller": self._now().controller}
        nodes |= {str(node): node for node in self._nodes().values()}
        for length in (2, 1):
            if (name := "-".join(arguments[:length]).lower()) in nodes:
                return nodes[name], arguments[length:]
        return None, arguments

    def _node_or_controller(self, arguments: Sequence[str]) -> tuple[int, Sequence[str]]:
        node, terms = self._take_node(arguments)
        node = self._now().controller if node is None else node
        if node is None:
            raise InputError("no controller is active now; name a node, which `show` lists")
        return node, terms

    def _metadata(self, arguments: Sequence[str]) -> None:
        node, terms = self._node_or_controller(arguments)
        self._views(terms).print_metadata(node)

    def _log(self, arguments: Sequence[str]) -> None:
        node, terms = self._node_or_controller(arguments)
        self._views(terms).print_log(node)

    def _compare(self, arguments: Sequence[str]) -> None:
        first, rest = self._take_node(arguments)
        second, terms = self._take_node(rest)
        if first is None or second is None:
            raise InputError("compare: give two of the nodes that `show` lists, such as compare controller broker-1")
        self._views(terms).print_comparison(first, second)

    def _why(self, words: Sequence[str]) -> None:
        if words and not words[0].isdecimal():
            raise InputError(f"why {words[0]:.60}: give the number of causes, such as why 20")
        if self.position.at is None:
            if not self.position.events:
                raise InputError("nothing has happened yet; go to an event first, for example with `next`")
            self._go(self._positions.at_event(self.position.events - 1))
        at = self.position.at
        assert at is not None
        violation = self._violations.get(at.index) if isinstance(at, Event) else None
        self._answers.why(at, violation, int(words[0]) if words else _CAUSES)

    def _events(self, words: Sequence[str]) -> None:
        if words and not words[0].isdecimal():
            raise InputError(f"events {words[0]:.60}: give the number of events, such as events 20")
        self._answers.events(self.position, int(words[0]) if words else _EVENTS)

    def _messages(self, words: Sequence[str]) -> None:
        self._answers.messages(self.position, words)

    def _diff(self, words: Sequence[str]) -> None:
        if not words:
            raise InputError("diff: give a time, such as diff 12.5s, diff 12.5s 13s, diff 12.5s violation orders-0")
        if self._recorded is None and words[0].lower() in (*self._nodes(), "controller"):
            self._compare(words)
            return
        first, *rest = words
        before = self._moment(first)
        has_second_time = bool(rest) and (rest[0] in _MOMENTS or rest[0][:1] in "#0123456789")
        after = self._moment(rest.pop(0)) if has_second_time else self.position
        if self._recorded is not None:
            self._recorded.diff(before, after, rest)
        else:
            self._answers.diff(self._simulated.at(before.time_us), self._simulated.at(after.time_us), rest)

    def _run_tool(self, tool: str, words: Sequence[str]) -> None:
        for line in run_tool(self._now(), tool, words):
            self._printer.line(line, hang=4)

    def _what_if(self, words: Sequence[str]) -> None:
        change, time_us = WhatIfChange.of(words, self.run.schedule), self.position.time_us
        with self._watching() as watch:
            if change.fault is None:
                outcome = with_setting(self._simulated, time_us, change.name, change.value, watch)
            else:
                outcome = without_fault(self._simulated, time_us, change.fault, watch)
        self._answers.outcome(change.words, time_us, outcome)

    # --- other commands -----------------------------------------------------------------------------------------------

    def _help(self, words: Sequence[str]) -> None:
        for name, command in self.commands.items():
            usage = f"  {name} {command.usage}".rstrip()
            if len(usage) > _USAGE - 2:
                self._printer.line((usage, "bold"), hang=6)
                usage = ""
            self._printer.line((f"{usage:<{_USAGE}}", "bold"), command.about, hang=_USAGE)
        self._printer.line("Commands can be abbreviated. An empty line repeats `next` or `back`.")

    def _quit(self, words: Sequence[str]) -> None:
        self.is_over = True
