"""The live cluster that an application connects to, and the ways to watch and control it."""
