"""What a real application did with one input record: who fetched it, who committed past it, and who resumed where.

The explanation of a violation shows these requests as its steps. `history_index` finds events in the finished history,
and a remark is a sentence that is printed beside a step.
"""

from collections.abc import Iterator

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.results.analysis.history_index import CONTEXT, HistoryIndex, Remark
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INFO, OK, Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.plurals import count


def handling(
    history_index: HistoryIndex, partition: str, offset: int, before: int
) -> Iterator[tuple[Event, list[Remark]]]:
    """Yield the requests that decided what became of an input record, each with its remarks.

    They are its first and last delivery, the first commit past it, and the first start from a committed offset after
    its first delivery.
    before: the index of the first event that is left out.
    """
    answered = (
        fetch for fetch in history_index.all(ev.AppFetch, key=partition) if fetch.index < before and fetch.type == OK
    )
    fetches = [fetch for fetch in answered if _delivers(fetch, offset)]
    if fetches:
        yield fetches[0], []
    if len(fetches) > 1:
        yield fetches[-1], [Remark(CONTEXT, f"this delivered offset {offset} again")]
    commits = (
        commit for commit in history_index.all(ev.AppCommit) if commit.index < before and commit.type in (OK, INFO)
    )
    commit = next((commit for commit in commits if commit.offsets.get(partition, -1) > offset), None)
    if commit is not None:
        yield commit, [_output_before(history_index, commit, fetches[0], offset)] if fetches else []
    first_delivery = fetches[0].index if fetches else -1
    for start in history_index.later(first_delivery, ev.AppFetchOffsets):
        if start.index < before and start.type in (OK, INFO) and partition in start.offsets:
            yield start, []
            return


def _delivers(fetch: ev.AppFetch, offset: int) -> bool:
    """Return whether a fetch delivered this record. Consumers drop the records below the fetch's offset."""
    return offset >= fetch.offset and any(base <= offset < end for _, base, end in fetch.batches)


def _output_before(history_index: HistoryIndex, commit: ev.AppCommit, fetch: ev.AppFetch, offset: int) -> Remark:
    """Say how much output the committing instance had had acknowledged since the record was first delivered."""
    sinks = {
        sink
        for inputs, outputs in ApplicationHeader.of(history_index.header).pipelines
        for sink in outputs.split(",")
        if topic_of(fetch.key) in inputs.split(",")
    }
    sent = (
        produce
        for produce in history_index.later(fetch.index, ev.AppProduce)
        if produce.index < commit.index and produce.type == OK
    )
    records = sum(
        produce.count_ for produce in sent if produce.instance == commit.instance and topic_of(produce.key) in sinks
    )
    tried = "attempt to commit" if commit.type == INFO else "commit"
    output = count(records, "acknowledged output record") if records else "no acknowledged output"
    first = f"this was the first {tried} past offset {offset} of {fetch.key}"
    return Remark(CONTEXT, f"{first}; the instance had {output} since that record was first fetched")
