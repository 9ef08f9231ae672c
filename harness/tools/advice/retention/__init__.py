"""Predicts full disks and expired records from the retention settings. This is arithmetic, and needs no simulation.

A topic's *policy* is what it keeps, by its own settings or the brokers'. `space` compares the `policies` with the
volumes, `purposes` with what each topic is for, and `forecast` collects their *findings*.
"""
