"""Plugins: a user's Python files with rules, changes of the model, targets, faults and workloads.

- `parts`: the decorators that a plugin uses. `decisions`: the methods of the model that stay stable for it.
- `contents`: executes a file, and checks what it defines.
- `plugin`: a file as a spec has it, and its name and digest as a stored run has them.
- `siblings`: loads the modules beside a file with it. `shared_state`, `attributes`: find state in the wrong place.
- `interrupts`: Ctrl-C and breakpoints in its code.
- `faults`: turns a plugin's faults into ordinary ones.

`simulation.plugin_use` connects these to a run, and `simulation.own_workload` has the workloads.

A spec carries a plugin's source to the workers. `checkers/core/plugin_claims.py` decides whether the plugin was tested,
and `results/analysis/baseline` compares it with Kafka. The methods in `decisions` are public: keep their names and
arguments, keep them free of side effects, and put the repair of such a decision inside it.
"""
