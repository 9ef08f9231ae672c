"""Reads, validates and applies the configuration of Kafka and ZooKeeper.

A value passes through the modules in this order:

1. `properties_file` and `environment` parse files into properties.
2. `checked` and `checked_zookeeper` classify each name (see `known`) and validate its value (see `values`).
3. `startup`, `listeners`, `node` and `client` check a whole file, and `cluster` merges the files of several nodes.
4. `effective` fills in a profile's defaults and builds the dataclasses of `modelled`.
5. `key_settings` lists the settings that matter for a verdict.
"""
