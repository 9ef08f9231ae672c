"""The names that other tools give their models and workloads, and the equivalent models of Fencepost.

The command line accepts `OTHER_NAMES` as aliases. The reference lists `THEIRS`.
"""

from typing import NamedTuple


class Theirs(NamedTuple):
    """A model name of another tool.

    ours: the equivalent model; empty if there is none.
    remark: how the two differ.
    """

    tool: str
    name: str
    ours: str
    remark: str = ""


_SAME = "the same"
_STRICTER_SET = "also reports duplicates, and elements that were never added or whose add failed"

THEIRS = (
    Theirs("Knossos", "register", "register", _SAME),
    Theirs("Knossos, elle-cli", "cas-register", "cas-register", _SAME),
    Theirs("Knossos, elle-cli", "mutex", "mutex", _SAME),
    Theirs("Knossos", "multi-register", "multi-register", _SAME),
    Theirs("Knossos", "set", "set", "also checks removals and lookups of single elements"),
    Theirs("Knossos", "unordered-queue", "unordered-queue", _SAME),
    Theirs("Knossos", "fifo-queue", "fifo-queue", _SAME),
    Theirs("Knossos", "noop", "", "accepts everything"),
    Theirs("Elle, elle-cli", "list-append", "list-append", "`--timeout` replaces `cycle-search-timeout`"),
    Theirs("Elle, elle-cli", "rw-register", "rw-register", "assumes the options that the isolation levels imply"),
    Theirs("Jepsen", "linearizable-register", "cas-register", "reads keys from the values"),
    Theirs("Jepsen", "append", "list-append", "jepsen.tests.cycle.append"),
    Theirs("Jepsen", "wr", "rw-register", "jepsen.tests.cycle.wr"),
    Theirs("Jepsen", "kafka", "kafka",
           "also reports torn transactions; unknown if a value was sent twice or no final poll returned"),
    Theirs("Jepsen, elle-cli", "bank", "bank", "without `total_amount`, the first read sets the total"),
    Theirs("Jepsen, elle-cli", "long-fork", "long-fork", "needs no group size; also reports unwritten values"),
    Theirs("Jepsen, elle-cli", "set-full", "set-full", _STRICTER_SET),
    Theirs("Jepsen, elle-cli", "set", "set-full", "the last read is final; `--model set` is Knossos' stricter model"),
    Theirs("Jepsen, elle-cli", "counter", "counter", "stricter: reads must also agree with each other"),
    Theirs("Jepsen", "queue", "unordered-queue", "also checks that the enqueue came before the dequeue"),
    Theirs("Jepsen", "total-queue", "total-queue", "unknown if the queue was not drained"),
    Theirs("Jepsen, Maelstrom", "unique-ids", "unique-ids", _SAME),
    Theirs("Jepsen", "causal-reverse", "causal-reverse", "also reports unwritten values"),
    Theirs("elle-cli", "comments", "causal-reverse", "also reports unwritten values"),
    Theirs("elle-cli", "sequential", "subkeys", "`--model sequential` is sequential consistency of registers"),
    Theirs("Jepsen", "causal", "register", "with `--initial 0`; one process per key must read its own writes"),
    Theirs("Jepsen", "adya-g2", "g2", "jepsen.tests.adya"),
    Theirs("Maelstrom", "lin-kv", "cas-register", "reads keys from the values"),
    Theirs("Maelstrom", "broadcast", "set-full", "allows duplicates; also reports unsent and failed messages"),
    Theirs("Maelstrom", "g-set", "set-full", _STRICTER_SET),
    Theirs("Maelstrom", "g-counter", "pn-counter", "unknown if no final read returned"),
    Theirs("Maelstrom", "pn-counter", "pn-counter", "unknown if no final read returned"),
    Theirs("Maelstrom", "echo", "echo", _SAME),
    Theirs("Maelstrom", "txn-list-append", "list-append", _SAME),
    Theirs("Maelstrom", "txn-rw-register", "rw-register", _SAME),
    Theirs("Porcupine", "kv", "kv", _SAME),
    Theirs("Porcupine", "etcd", "etcd", _SAME),
    Theirs("MIT 6.5840", "KvModel", "versioned-kv", "for the labs without versions use `kv`"),
    Theirs("etcd's robustness tests", "operations.json", "etcd-requests", "watches are not checked"),
)

#: Not accepted as aliases: these names mean something else in Fencepost, or need options too.
_NOT_TAKEN = ("set", "sequential", "append", "wr", "queue", "causal", "operations.json")

#: Alias -> the name of the model in Fencepost.
OTHER_NAMES = {
    theirs.name: theirs.ours for theirs in THEIRS
    if theirs.ours and theirs.name != theirs.ours
    and theirs.name not in _NOT_TAKEN}
