"""The encoding of requests, responses and record batches."""
