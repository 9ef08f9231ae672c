"""The rules about an application, and what `--allow` accepts."""

from fencepost.checkers.core.rule import Layer, Rule

LOST = Rule(
    "NoLostWrite",
    "A record that was acknowledged, or sent with `acks=0`, stays in the log.",
    "manual",
    assumes=(),
    layer=Layer.PROGRAM,
)
TWICE = Rule("NoDuplicateWrite", "A retry writes no record twice.", "KIP-98", assumes=(), layer=Layer.PROGRAM)
ORDER = Rule(
    "NoReorderedWrite",
    "A retry does not change the order of a producer's records.",
    "KIP-98",
    assumes=(),
    layer=Layer.PROGRAM,
)
SKIPPED = Rule(
    "NoSkippedInput",
    "A consumer passes no input that it was not sent, and a pipeline none without an output.",
    "manual",
    assumes=(),
    layer=Layer.PROGRAM,
)
REPEATED = Rule(
    "NoRepeatedInput", "A pipeline has at most one output for each input.", "KIP-447", assumes=(), layer=Layer.PROGRAM
)
ABORTED = Rule(
    "NoAbortedInput",
    "A pipeline has no output for an input whose transaction was aborted.",
    "KIP-98",
    assumes=(),
    layer=Layer.PROGRAM,
)
PARTIAL = Rule(
    "NoPartialRequest",
    "An HTTP request that has failed has all of its required effects, or none.",
    "manual",
    assumes=(),
    layer=Layer.PROGRAM,
)
EARLY_ACCEPT = Rule(
    "NoEarlyAccept",
    "A share consumer accepts a record only after its output is durable.",
    "KIP-932",
    assumes=(),
    layer=Layer.PROGRAM,
)
EXHAUSTED_INPUT = Rule(
    "NoExhaustedInput",
    "No record of a share group is dropped at the limit of deliveries.",
    "KIP-932",
    assumes=(),
    layer=Layer.PROGRAM,
)
KEY_ORDER = Rule(
    "NoReorderedOutput",
    "A pipeline keeps the order of the records of each key.",
    "manual",
    assumes=(),
    layer=Layer.PROGRAM,
)
SAME_OUTPUT = Rule(
    "SameOutput",
    "With `--expect baseline` or `final`, the output has the values of a run without faults.",
    "manual",
    assumes=(),
    layer=Layer.PROGRAM,
)
CONSUMER_PROGRESS = Rule(
    "ConsumerProgress",
    "After the faults, each group goes on until it has reached the end of its partitions.",
    "manual",
    assumes=(),
    layer=Layer.PROGRAM,
)
COMMIT_AHEAD = Rule(
    "NoCommitBeyondEnd",
    "Without faults, no group ends with an offset beyond the end of its partition.",
    "manual",
    assumes=(),
    layer=Layer.PROGRAM,
)
PRODUCER_PROGRESS = Rule(
    "ProducerProgress",
    "After the faults, a producer with an unfinished write succeeds again.",
    "manual",
    assumes=(),
    layer=Layer.PROGRAM,
)
SAME_OUTCOME = Rule(
    "SameOutcome",
    "After the faults, new input fares as it does in a run without faults.",
    "manual",
    assumes=(),
    layer=Layer.PROGRAM,
)
OWN_TRANSACTIONAL_ID = Rule(
    "NoSharedTransactionalId",
    "No two services use the same transactional id.",
    "KIP-98",
    assumes=(),
    layer=Layer.PROGRAM,
)
OUTPUT_ENDS = Rule(
    "OutputEnds", "After the input has ended, no record is written for ever.", "manual", assumes=(), layer=Layer.PROGRAM
)
VERIFIED = Rule(
    "VerifySucceeds",
    "The command of `--verify` succeeds, and a test's assertions hold.",
    "manual",
    assumes=(),
    layer=Layer.PROGRAM,
)

#: It allows only the duplicates that a crash or an error explains.
AFTER_FAILURE = "duplicates-after-failure"
#: The values of `--allow`, and the rules that each turns into a note.
ALLOWANCES = {
    "losses": (LOST,),
    "duplicates": (TWICE, REPEATED),
    AFTER_FAILURE: (TWICE, REPEATED),
    "reordering": (ORDER, KEY_ORDER),
    "skips": (SKIPPED, PARTIAL, EARLY_ACCEPT, EXHAUSTED_INPUT),
    "early-accepts": (EARLY_ACCEPT,),
}
#: The worst first: a cause of other findings, a loss, a repeated or wrong effect, and a wrong order. Stalls follow.
_BY_HARM = (
    (OWN_TRANSACTIONAL_ID,),
    (LOST, SKIPPED, PARTIAL, EXHAUSTED_INPUT, EARLY_ACCEPT, COMMIT_AHEAD),
    (TWICE, REPEATED, ABORTED, SAME_OUTPUT, OUTPUT_ENDS, VERIFIED),
    (ORDER, KEY_ORDER),
)


def harm_rank(name: str) -> int:
    """Return a number by which the names of rules sort from the most harmful to the least."""
    ranks = (rank for rank, alike in enumerate(_BY_HARM) if any(rule.name == name for rule in alike))
    return next(ranks, len(_BY_HARM))
