"""The steps of a procedure in a spec: how they are read, and which are refused."""
