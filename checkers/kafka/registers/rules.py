"""The rules about the entries of the metadata that clients read and write."""

from fencepost.checkers.core.rule import MECHANISM, WITH_QUORUM, Layer, Rule

LINEARIZABLE = Rule(
    "MetadataWritesLinearizable",
    "Each committed change of a metadata entry is the effect of one request, between its start and its response, or a "
    "duty of the controller.",
    "KIP-631",
    layer=Layer.METADATA,
)
ACKNOWLEDGED = Rule(
    "AcknowledgedMetadataWrite",
    "An acknowledged change of the metadata is committed as the response says.",
    "manual",
    layer=Layer.METADATA,
)
REQUESTED = Rule(
    "DeletionRequested",
    "Settings, quotas, credentials, ACLs and offsets are deleted only on request.",
    "manual",
    layer=Layer.METADATA,
)
COMMITTED = Rule(
    "CommittedMetadataRead",
    "A read of metadata returns committed state, and is no staler than the server that answers it.",
    "KIP-631",
    layer=Layer.METADATA,
)
MONOTONIC = Rule(
    "MonotonicMetadataRead",
    "A broker never gives a client older metadata than it gave that client before, even after a restart.",
    "KIP-631",
    modes=WITH_QUORUM,
    layer=Layer.METADATA,
)
CAUSED = Rule(
    "MetadataChangeRequested",
    "Each committed record and znode follows from a request that was not refused, or from a listed duty.",
    "KIP-497, KIP-584, KIP-631",
    kind=MECHANISM,
    layer=Layer.METADATA,
)
