"""The command line. `main` is the entry point. Slow imports are delayed until a command needs them."""

from fencepost.harness.cli.entry import main

__all__ = ["main"]
