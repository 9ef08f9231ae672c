"""Runs parts of Kafka's own code in the simulation. Each part has a folder; what they share is here.

A patch and its baseline have a JVM each, and get the same input. The controller is asked one question at a time, so
Python controllers beside it can show where a known flaw acts. The coordinator and Raft keep their own state: their
baseline follows until the first difference (`mirroring`), and their flaws are recognised by triggers. `coverage`
compares the builds' bytecode, and measures what has run.
"""
