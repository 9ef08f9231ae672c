"""The operating system's side of a run: namespaces, signals, and waits with a time limit."""
