"""The drivers for Python's client libraries.

They run in the user's Python, which may be older and may have only the library. So they import nothing else of
Fencepost, and keep to the syntax of Python 3.9.

A driver prints a line of JSON for each thing that it does (`say`), and wraps each call in `calling`, which prints its
begin and its end. Fencepost compares these lines with what the cluster saw.
"""
