"""The two engines that perform a `RunSpec`: `model`, and whole Kafka in virtual time (`kafka`).

`engine.py` has their interface, and `choice.py` finds that of a spec. All that is above them exists once: the options,
the extra runs, campaigns, shrinking, replay and the output.
"""
