"""Generates `plugin-api.md` from the table of stable decisions, and from the docstrings of `fencepost.plugin`."""

import inspect

from docs.generate.markdown import from_docstring, names_in_code, page
from docs.generate.python_api import code, members_of, signature
from fencepost import plugin
from fencepost.harness.spec.plugins.decisions import ARGUMENTS, DECISIONS

_INTRODUCTION = """A [plugin](plugins.md) imports these names from `fencepost.plugin`, and later versions keep what this
page lists. The module also has `ClusterState`, `Fault` and `user_rule` of the [Python API](python-api.md).

Replicas and brokers are node ids. A partition's `followers` maps them to a `FollowerState`. An error is Kafka's name
for it, such as `"FENCED_LEADER_EPOCH"`."""


def render() -> str:
    parts = ["## Components"]
    for component, decisions in DECISIONS.items():
        members = names_in_code(["host", *decisions.members.split()])
        parts += [f"### {component.__name__}", f"{decisions.role} `self` has {members}."]
        for name in decisions.methods.split():
            method = getattr(component, name)
            parts += [code(signature(name, method)), from_docstring(inspect.getdoc(method) or "")]
    parts += [
        "## Arguments",
        "The requests and responses among these are also for `host.on`. A follower's `FetchRequest`s travel in the "
        "`partitions` of a `FollowerFetchRequest`.",
        "\n".join(f"- `{name}`: {names_in_code(fields.split())}" for name, fields in ARGUMENTS.items()),
    ]
    for cls in (plugin.Election, plugin.Host, plugin.RunInfo, plugin.Stream):
        parts += [f"### {cls.__name__}", from_docstring(cls.__doc__), *members_of(cls.__name__, cls)]
    parts.append("## Decorators")
    for decorator in (plugin.target, plugin.fault, plugin.workload):
        parts += [f"### {decorator.__name__}", from_docstring(decorator.__doc__)]
    return page("Plugin API", _INTRODUCTION, *filter(None, parts))
