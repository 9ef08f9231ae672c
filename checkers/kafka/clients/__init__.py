"""What clients see.

See [What clients are promised](../explanation/what-clients-are-promised.md). Offset operations are not checked for
linearizability in an epoch whose coordinator loaded them twice, nor metadata writes if the quorum has lost committed
metadata.
"""
