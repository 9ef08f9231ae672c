"""The input of a run: its spec, the cluster that the seed chooses, and the checks of its parts.

Faults and operations are dictionaries only in files and in users' code. A spec has their objects, `Fault` and `Op`, as
`schedule` and `operations`. A `ValueType` of `histories/values.py` checks each field of a file.
"""
