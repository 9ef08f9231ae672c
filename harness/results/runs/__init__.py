"""One run: running, checking, storing and replaying it."""
