"""The questions that extra runs answer, one or two in each module. `extra_runs.py` makes the runs.

An extra run answers *broke*, *held* or *open* for a rule and an object, and a crash is always open. What decides the
verdict goes into the header, so `check` agrees with the run.

    determinism     Is a run with foreign code a function of its spec? It is repeated; a campaign samples.
    damage          Which checks fell within damage? That needs no extra run.
    baseline        What does Kafka do without the change or the patch?
    kafka_code      Is a known flaw of Kafka's code at fault? See `controller_flaws` and `patch_harm`.
    repairs         Does a change that passes rely on a repair? It is run as released.
    known_flaws     Is it KAFKA-17754, or a flaw that only the model has shown?
    blame           Which override of a change does the failure need?

`experiments.py` asks which faults it needs. `attribution.py` asks which flaw it is, and `acceptance.py` whether that
is its only cause. `triggers` and `damage` recognise flaws without an extra run.
"""
