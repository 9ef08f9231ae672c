"""The model as an engine. It adds the checkers to `simulation.execution`, which the debugger and `exec` drive too."""
