"""The exceptions of the rules of recovery, and of other rules with a time limit."""

from checked_history import results_of
from transactional_run import transactional_run

from fencepost.checkers.kafka.transactions.timeouts import TransactionTimeouts
from fencepost.checkers.policy import causes
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from tolerance_pairs.pair import pair

SECOND = 1_000_000


@pair(causes.POSTPONED, "NoHangingTransaction")
def abort_that_needs_a_producer_id(is_wrong):
    """The epochs are used up, and the broker has only just got a block. Outside: it has had one all the time."""
    run = transactional_run()
    states = [one for one in run.events if isinstance(one, ev.TxnStateWritten) and one.time_us >= 2.5 * SECOND]
    ongoing = next(one for one in states if one.state == "Ongoing")
    late = next(one for one in states if one.key == ongoing.key and one.time_us > ongoing.time_us + 0.4 * SECOND)
    block = {"what": "producer id block", "promised": [1000, 2000]}
    events = [
        *run.events[: late.index],
        Event(0, 0 if is_wrong else late.time_us, "observe", "promise", node=late.node, value=block),
        late,
    ]
    events[ongoing.index] = ongoing._replace(value={**ongoing.value, "timeout_us": 100_000})
    header = {
        **run.header,
        "timing": {**run.header.timing, "transaction_abort_interval_us": 100_000},
        "properties": {**run.header.properties, "fencepost.producer.epoch.max": "1"},
    }
    return results_of(header, [one._replace(index=index) for index, one in enumerate(events)], TransactionTimeouts)
