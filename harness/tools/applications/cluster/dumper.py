"""Reads all that a running application has written: to topics, to dependencies, and to the run's directory."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from fencepost.checkers.kafka.application.effects import effects_line
from fencepost.harness.tools.applications.dependencies.running import RunningDependencies
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.run_records import FeedRecord
from fencepost.harness.tools.applications.effects.files import RunFiles
from fencepost.harness.tools.applications.effects.items import MOST_BYTES, Dump, Item, fields_of
from fencepost.harness.tools.applications.effects.places import Demand, Kind
from fencepost.harness.tools.applications.effects.reading import call_item, read_dump, record_item
from fencepost.harness.tools.applications.effects.traces import REQUESTS, Input
from fencepost.harness.tools.applications.processes.output_tail import last_lines
from fencepost.harness.wire.contents import UNREADABLE, current_logs
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import OWN_CLIENT_ID, AppLog, AppProduce

#: A call to such a server may have been refused or rolled back, so only a dump shows what it has done.
_DATABASES = ("postgres", "mysql", "mariadb", "mongodb", "redis", "jdbc")


class TopicDumper:
    """Reads the records that a run has written to its topics. Each batch is decoded only once.

    batches: by the name of a batch, the key and the decoded content of each record.
    """

    def __init__(self, execution: WireExecution, deployment: Deployment, first_event: int) -> None:
        self._execution = execution
        self._deployment = deployment
        self._first_event = first_event
        self.batches: dict[str, list[tuple[bytes | None, Item]]] = {}
        self._inputs: dict[int, Input] = {}

    def inputs(self, fed: FeedRecord) -> list[Input]:
        """Return the test input: the records and the HTTP requests that the feeds have sent."""
        for number, topic, record in fed.records:
            if number not in self._inputs:
                self._inputs[number] = Input(number, topic, record_item(record, topic, self._execution.schemas))
        for sent in fed.requests:
            if sent.number not in self._inputs:
                context = " ".join([sent.request.target, *sent.request.headers.values()])
                response = Item(fields_of(sent.response)) if sent.is_accepted else None
                self._inputs[sent.number] = Input(
                    sent.number, REQUESTS, Item(fields_of(sent.request.body or b""), context), response
                )
        return [self._inputs[number] for number in sorted(self._inputs)]

    def committed(self, is_final: bool) -> dict[str, list[str]]:
        """Return the committed batches of each partition. Before the end, hold the server's lock."""
        events = self._execution.recorder.events
        logs = {event.key: event.batches for event in events if isinstance(event, AppLog)}
        if not is_final:
            written = {event.key for event in events if isinstance(event, AppProduce)}
            logs |= {
                key: log["batches"]
                for _, key, log in current_logs(self._execution.view, sorted(written), is_final=False)
            }
        return {key: [name for name, _, state in logs[key] if state == "committed"] for key in sorted(logs)}

    def dump(self, committed: dict[str, list[str]], last_event: int | None = None) -> Dump:
        """Return the records of these batches by topic, without those of the setup and the checking commands."""
        application_batches = set()
        for event in self._execution.recorder.events[:last_event]:
            if isinstance(event, AppProduce):
                self._decode(event)
                application_batches.update([event.batch] if event.index >= self._first_event else [])
        dump: Dump = {}
        for partition, batches in committed.items():
            items = [
                item for batch in batches if batch in application_batches for _, item in self.batches.get(batch, ())
            ]
            dump.setdefault(Kind.TOPIC.place(topic_of(partition)), []).extend(items)
        return dump

    def _decode(self, sent: AppProduce) -> None:
        if sent.batch in self.batches:
            return
        writer = None if sent.client_id == OWN_CLIENT_ID else self._deployment.instances[sent.instance].name
        with suppress(*UNREADABLE):  # the checker has a gap for it
            self.batches[sent.batch] = [
                (
                    record.key,
                    record_item(record, topic_of(sent.key), self._execution.schemas, writer, f"{sent.batch}#{index}"),
                )
                for index, record in enumerate(self._execution.records_of(sent.batch))
            ]


class OutsideDump:
    """A snapshot of the application's output outside Kafka: its tables, its files and its calls to other servers.

    data_files: as in `RunFiles`.
    unread: a sentence for each of these that could not be read.
    """

    def __init__(self, deployment: Deployment, dependencies: RunningDependencies, directory: Path) -> None:
        self._deployment = deployment
        self._demands = deployment.expected.effects
        self._dependencies = dependencies
        files = RunFiles(directory, self._demands)
        self.places = files.places
        self.data_files = files.data_files
        self.unread: list[str] = []
        for destination, why in files.unread.items():
            self._note_unread(destination, why)
        for dump in self._dumps():
            self.places |= dump
        for destination, item in self._calls():
            self.places.setdefault(destination, []).append(item)

    def _note_unread(self, destination: str, why: str) -> None:
        if self._demands.of(destination) is not Demand.IGNORED:
            self.unread.append(
                f"{destination} was not read: {why}; correct that, or add {effects_line(destination, Demand.IGNORED)}"
            )

    def _dumps(self) -> Iterator[Dump]:
        for dependency in self._deployment.dependencies:
            name = dependency.name
            destination = Kind.DUMP.place(name)
            if (
                self._demands.of(destination) is Demand.IGNORED
                or (finished := self._dependencies.dump(name, MOST_BYTES)) is None
            ):
                continue
            if finished.is_truncated:
                self._note_unread(destination, f"it has more than {MOST_BYTES >> 20} MiB")
            # In a pipe, only the last program decides the code.
            elif finished.code != 0 or (finished.stderr.strip() and not finished.stdout.strip()):
                last_line = last_lines(finished.stderr)[-1:] if self._deployment.keeps_records else []
                self._note_unread(destination, ": ".join([f"its command {finished.no_result or 'failed'}", *last_line]))
            else:
                yield read_dump(finished.stdout, name)

    def _calls(self) -> Iterator[tuple[str, Item]]:
        log = self._dependencies.calls
        services = self._deployment.instances
        schemes = {dependency.name: dependency.address.scheme for dependency in self._deployment.dependencies}
        for name in sorted(log.overflowed):
            self._note_unread(Kind.CALLS.place(name), f"the calls have more than {MOST_BYTES >> 20} MiB")
        for call in log.kept[:]:
            if kind_and_item := call_item(bytes(call.sent), call.answer, services[call.instance].name):
                kind = Kind.QUERIES if schemes[call.dependency].startswith(_DATABASES) else kind_and_item[0]
                yield kind.place(call.dependency), kind_and_item[1]
