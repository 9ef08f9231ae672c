"""The transaction coordinator: its state in __transaction_state, its requests, and the markers that it sends."""
