"""Generates `control-port.md` from the routes."""

from unittest.mock import Mock

from docs.generate.markdown import from_docstring, module_texts, page
from fencepost.harness.tools.applications.cluster.control import routes_of


def render() -> str:
    parts = []
    for (method, path), route in routes_of(Mock(), Mock()).items():
        # A route that reads the cluster gets the function that describes it as its last argument.
        function = route.args[-1] if route.func.__doc__ is None else route.func
        parts += [f"## {method} {path}", from_docstring(function.__doc__)]
    return page(
        "Control port",
        "With these HTTP requests, [a test in any language]"
        "(../applications/other-languages.md#inject-faults-from-your-test-suite) steers the cluster.",
        *parts,
        "## Errors and limits",
        module_texts("fencepost.harness.tools.applications.cluster", "control_port"),
    )
