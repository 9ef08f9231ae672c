"""Importing this keeps Hypothesis from parsing each module of an editable install for constants to draw.

That takes seconds in each process, and makes a test's examples depend on what earlier tests have imported. Hypothesis
has no setting for it.
"""

from hypothesis.internal.conjecture import providers

providers.is_local_module_file = lambda _: False
