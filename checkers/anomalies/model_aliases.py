"""The names that other tools give their models and workloads, and the equivalent models of Fencepost.

The command line accepts `OTHER_NAMES` as aliases. The reference lists `MODEL_ALIASES`.
"""

from typing import NamedTuple


class ModelAlias(NamedTuple):
    """A model name of another tool.

    ours: the equivalent model; empty if there is none.
    remark: how the two differ.
    """

    tool: str
    name: str
    ours: str
    remark: str = ""


_SAME = "the same"
_SAME_WITH_OPTION = "the same with `--option negative_answers=ignore`"
_STRICTER_SET = "also reports duplicates, and elements that were never added or whose add failed"

MODEL_ALIASES = (
    ModelAlias("Knossos", "register", "register", _SAME_WITH_OPTION),
    ModelAlias("Knossos, elle-cli", "cas-register", "cas-register", _SAME_WITH_OPTION),
    ModelAlias("Knossos, elle-cli", "mutex", "mutex", _SAME),
    ModelAlias("Knossos", "multi-register", "multi-register", _SAME_WITH_OPTION),
    ModelAlias("Knossos", "set", "set", "also checks removals and lookups of single elements"),
    ModelAlias("Knossos", "unordered-queue", "unordered-queue", _SAME_WITH_OPTION),
    ModelAlias("Knossos", "fifo-queue", "fifo-queue", _SAME_WITH_OPTION),
    ModelAlias("Knossos", "noop", "", "accepts everything"),
    ModelAlias("Elle, elle-cli", "list-append", "list-append", "`--time-limit` replaces `cycle-search-timeout`"),
    ModelAlias("Elle, elle-cli", "rw-register", "rw-register", "assumes the options that the isolation levels imply"),
    ModelAlias("Jepsen", "linearizable-register", "cas-register", "reads keys from the values"),
    ModelAlias("Jepsen", "append", "list-append", "jepsen.tests.cycle.append"),
    ModelAlias("Jepsen", "wr", "rw-register", "jepsen.tests.cycle.wr"),
    ModelAlias(
        "Jepsen",
        "kafka",
        "kafka",
        "also reports torn transactions; unknown if a value was sent twice or an unpolled record may only be unread",
    ),
    ModelAlias("Jepsen, elle-cli", "bank", "bank", "without `total_amount`, the first read sets the total"),
    ModelAlias("Jepsen, elle-cli", "long-fork", "long-fork", "needs no group size; also reports unwritten values"),
    ModelAlias("Jepsen, elle-cli", "set-full", "set-full", _STRICTER_SET),
    ModelAlias("Jepsen, elle-cli", "set", "set-full", "the last read is final; `--model set` is Knossos' model"),
    ModelAlias("Jepsen, elle-cli", "counter", "counter", "stricter: reads must also agree with each other"),
    ModelAlias("Jepsen", "queue", "unordered-queue", "also checks that the enqueue came before the dequeue"),
    ModelAlias("Jepsen", "total-queue", "total-queue", "unknown if the queue was not drained"),
    ModelAlias("Jepsen, Maelstrom", "unique-ids", "unique-ids", _SAME),
    ModelAlias("Jepsen", "causal-reverse", "causal-reverse", "also reports unwritten values"),
    ModelAlias("elle-cli", "comments", "causal-reverse", "also reports unwritten values"),
    ModelAlias("elle-cli", "sequential", "subkeys", "`--model sequential` is sequential consistency of registers"),
    ModelAlias("Jepsen", "causal", "register", "with `--initial 0`; one process per key must read its own writes"),
    ModelAlias("Jepsen", "adya-g2", "g2", "jepsen.tests.adya"),
    ModelAlias("TiDB's Jepsen tests", "monotonic", "monotonic", "also reports lost increments"),
    ModelAlias("Maelstrom", "lin-kv", "cas-register", "reads keys from the values; also checks the errors 20 and 22"),
    ModelAlias("Maelstrom", "broadcast", "set-full", "allows duplicates; also reports unsent and failed messages"),
    ModelAlias("Maelstrom", "g-set", "set-full", _STRICTER_SET),
    ModelAlias("Maelstrom", "g-counter", "pn-counter", "unknown if no final read returned"),
    ModelAlias("Maelstrom", "pn-counter", "pn-counter", "unknown if no final read returned"),
    ModelAlias("Maelstrom", "echo", "echo", _SAME),
    ModelAlias("Maelstrom", "txn-list-append", "list-append", _SAME),
    ModelAlias("Maelstrom", "txn-rw-register", "rw-register", _SAME),
    ModelAlias("Porcupine", "kv", "kv", _SAME),
    ModelAlias("Porcupine", "etcd", "etcd", _SAME),
    ModelAlias("MIT 6.5840", "KvModel", "versioned-kv", "for the labs without versions use `kv`"),
    ModelAlias(
        "etcd's robustness tests",
        "operations.json",
        "etcd-requests",
        "the order and completeness of watches are not checked",
    ),
)

#: Not accepted as aliases: these names mean something else in Fencepost, or need options too.
_NOT_TAKEN = ("set", "sequential", "append", "wr", "queue", "causal", "operations.json")

#: Alias -> the name of the model in Fencepost.
OTHER_NAMES = {
    theirs.name: theirs.ours
    for theirs in MODEL_ALIASES
    if theirs.ours and theirs.name != theirs.ours and theirs.name not in _NOT_TAKEN
}
