"""What other tools call their models and workloads, and what judges the same history here.

`OTHER_NAMES` are taken by the command line in place of the names here; `THEIRS` is the list of the reference.
"""

from typing import NamedTuple


class Theirs(NamedTuple):
    """One name of another tool. ours: the model here; empty where there is none. remark: what differs."""

    tool: str
    name: str
    ours: str
    remark: str = ""


_SAME = "the same"

THEIRS = (
    Theirs("Knossos", "register", "register", _SAME),
    Theirs("Knossos, elle-cli", "cas-register", "cas-register", _SAME),
    Theirs("Knossos, elle-cli", "mutex", "mutex", _SAME),
    Theirs("Knossos", "multi-register", "multi-register", _SAME),
    Theirs("Knossos", "set", "set", "also judges elements that are removed or looked for one by one"),
    Theirs("Knossos", "unordered-queue", "unordered-queue", _SAME),
    Theirs("Knossos", "fifo-queue", "fifo-queue", _SAME),
    Theirs("Knossos", "noop", "", "accepts everything"),
    Theirs("Elle, elle-cli", "list-append", "list-append", "`cycle-search-timeout` is `--timeout`, for all of it"),
    Theirs("Elle, elle-cli", "rw-register", "rw-register", "options that the models imply are assumed"),
    Theirs("Jepsen", "linearizable-register", "cas-register", "keys are found in the values"),
    Theirs("Jepsen", "append", "list-append", "jepsen.tests.cycle.append"),
    Theirs("Jepsen", "wr", "rw-register", "jepsen.tests.cycle.wr"),
    Theirs("Jepsen", "kafka", "kafka",
           "also reports torn transactions; unknown if a value was sent twice or no final poll returned"),
    Theirs("Jepsen, elle-cli", "bank", "bank", "without `total_amount` the first reading says what is due"),
    Theirs("Jepsen, elle-cli", "long-fork", "long-fork", "needs no group size; a value that nobody wrote counts too"),
    Theirs("Jepsen, elle-cli", "set-full", "set-full",
           "an element that nobody added or whose add failed counts too, and so do repeats (see `allow_duplicates`)"),
    Theirs("Jepsen, elle-cli", "set", "set-full", "its last read is the final one; `set` is Knossos' and stricter"),
    Theirs("Jepsen, elle-cli", "counter", "counter", "stricter: readings must also fit together"),
    Theirs("Jepsen", "queue", "unordered-queue", "also judges that an element was enqueued before it came out"),
    Theirs("Jepsen", "total-queue", "total-queue", "unknown if the queue was not drained"),
    Theirs("Jepsen, Maelstrom", "unique-ids", "unique-ids", _SAME),
    Theirs("Jepsen", "causal-reverse", "causal-reverse", "a value that nobody wrote counts too"),
    Theirs("elle-cli", "comments", "causal-reverse", "a value that nobody wrote counts too"),
    Theirs("elle-cli", "sequential", "subkeys", "`--model sequential` is sequential consistency of registers"),
    Theirs("Jepsen", "causal", "register", "with `--initial 0`: one process a key, whose reads must see its writes"),
    Theirs("Jepsen", "adya-g2", "g2", "jepsen.tests.adya"),
    Theirs("Maelstrom", "lin-kv", "cas-register", "keys are found in the values"),
    Theirs("Maelstrom", "broadcast", "set-full",
           "repeats in a read are allowed, as there; a message that nobody sent, or whose broadcast failed, counts"),
    Theirs("Maelstrom", "g-set", "set-full",
           "an element that nobody added or whose add failed counts too, and so do repeats (see `allow_duplicates`)"),
    Theirs("Maelstrom", "g-counter", "pn-counter", "unknown if no final read returned"),
    Theirs("Maelstrom", "pn-counter", "pn-counter", "unknown if no final read returned"),
    Theirs("Maelstrom", "echo", "echo", _SAME),
    Theirs("Maelstrom", "txn-list-append", "list-append", _SAME),
    Theirs("Maelstrom", "txn-rw-register", "rw-register", _SAME),
    Theirs("Porcupine", "kv", "kv", _SAME),
    Theirs("Porcupine", "etcd", "etcd", _SAME),
    Theirs("MIT 6.5840", "KvModel", "versioned-kv", "for the labs without versions use `kv`"),
    Theirs("etcd's robustness tests", "operations.json", "etcd-requests", "watches are not judged"),
)

#: What means something else here, or needs more than another name.
_NOT_TAKEN = ("set", "sequential", "append", "wr", "queue", "causal", "operations.json")

#: Their names that are none here -> ours.
OTHER_NAMES = {
    theirs.name: theirs.ours for theirs in THEIRS
    if theirs.ours and theirs.name != theirs.ours
    and theirs.name not in _NOT_TAKEN}
