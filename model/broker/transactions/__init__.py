"""The transaction coordinator: its state in __transaction_state, its requests, and the markers that it sends.

"Protocol version" 1 or 2 means the level of transaction.version; 2 is that of KIP-890. Prepare* stands for
PrepareCommit or PrepareAbort, and Complete* likewise. A *shard* is one partition of __transaction_state.
"""
