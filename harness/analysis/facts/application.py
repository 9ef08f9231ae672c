"""What a real application did with one input record: who fetched it, who committed past it, and who resumed where."""

from collections.abc import Iterator

from fencepost.harness.analysis.facts.past import CONTEXT, Past, Remark
from fencepost.histories.event import FAIL, INFO, INVOKE, OK, Event
from fencepost.histories.plurals import count


def handling(past: Past, partition: str, offset: int, before: int) -> Iterator[tuple[Event, list[Remark]]]:
    """Yield the requests that decided what became of an input record, each with its remarks.

    They are its first and last delivery, the first commit past it, and the first start from a committed offset after
    its first delivery. before: the index of the first event that is left out.
    """

    def results(name: str) -> list[Event]:
        return [one for one in past.all(name) if one.index < before and one.type not in (INVOKE, FAIL)]

    fetches = [
        one
        for one in results("app-fetch")
        if one.type == OK
        and one.key == partition
        and any(max(low, one.value["offset"]) <= offset < high for _, low, high in one.value["batches"])
    ]
    for fetch in fetches[:1] + fetches[1:][-1:]:
        yield fetch, [] if fetch is fetches[0] else [Remark(CONTEXT, f"this delivered offset {offset} again")]
    commit = next((one for one in results("app-commit") if one.value["offsets"].get(partition, -1) > offset), None)
    if commit is not None:
        yield commit, [_output_before(past, commit, fetches[0], offset)] if fetches else []
    since = fetches[0].index if fetches else -1
    start = next(
        (one for one in results("app-fetch-offsets") if one.index > since and partition in one.value["offsets"]), None
    )
    if start is not None:
        yield start, []


def _output_before(past: Past, commit: Event, fetch: Event, offset: int) -> Remark:
    """Say how much output the committing instance had had acknowledged since the record was first delivered."""
    sinks = {
        sink
        for inputs, outputs in past.header["application"]["pipelines"]
        for sink in outputs.split(",")
        if str(fetch.key).rpartition("-")[0] in inputs.split(",")
    }
    records = sum(
        one.value["count"]
        for one in past.all("app-produce")
        if fetch.index < one.index < commit.index
        and one.type == OK
        and one.value["instance"] == commit.value["instance"]
        and str(one.key).rpartition("-")[0] in sinks
    )
    tried = "attempt to commit" if commit.type == INFO else "commit"
    output = count(records, "acknowledged output record") if records else "no acknowledged output"
    return Remark(
        CONTEXT,
        f"this was the first {tried} past offset {offset} of {fetch.key}; the instance had {output} "
        "since that record was first fetched",
    )
