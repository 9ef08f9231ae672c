"""The model of ZooKeeper and real ZooKeeper must give the same answers to the same operations.

Two sessions work below one root. Versions, transaction counts and order, owners of ephemerals, sequence numbers and
watch events must match. Every operation follows a sync, so that both sides see the same state. `make conformance-all`
draws more examples.
"""

import os
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, example, given, settings
from hypothesis import strategies as st
from real_side.zookeeper import real_ensemble, why_not
from suite.prerequisites import report_missing

from fencepost.model.protocol.zookeeper import (
    ALL,
    CREATOR_ALL_ACL,
    OPEN_ACL,
    READ,
    READ_ACL,
    Acl,
    CheckOp,
    CreateOp,
    DeleteOp,
    SetDataOp,
)


@pytest.fixture(scope="module", autouse=True)
def _jars() -> None:
    if why := why_not():
        report_missing("zookeeper", why)


#: Paths below the root without ACLs. `exists` is tested only on these, because 3.8.0 ignores ACLs for it.
OPEN_PATHS = ("/a", "/b", "/a/a", "/a/b", "/b/x")
PATHS = (*OPEN_PATHS, "/s", "/s/x")
ACLS = (
    OPEN_ACL,
    OPEN_ACL,
    CREATOR_ALL_ACL,
    READ_ACL,
    (Acl(ALL, "digest", "nohash"),),
    (Acl(ALL, "auth", ""), Acl(READ, "world", "anyone")),
)

paths = st.sampled_from(PATHS)
open_paths = st.sampled_from(OPEN_PATHS)
data = st.sampled_from(["", "x", "yy"])
versions = st.sampled_from([-1, -1, -1, 0, 0, 1, 2])
flags = st.booleans()


@st.composite
def creations(draw: st.DrawFn) -> CreateOp:
    path = draw(paths)
    acl = draw(st.sampled_from(ACLS)) if path.startswith("/s") else OPEN_ACL
    return CreateOp(path, draw(data), draw(flags), draw(st.sampled_from([False, False, True])), acl)


parts = st.one_of(
    creations(),
    creations(),
    st.builds(DeleteOp, paths, versions),
    st.builds(SetDataOp, paths, data, versions),
    st.builds(CheckOp, paths, versions),
)
steps = st.tuples(
    st.sampled_from([0, 1]),
    st.one_of(
        creations(),
        creations(),
        creations(),
        st.builds(DeleteOp, paths, versions),
        st.builds(SetDataOp, paths, data, versions),
        st.tuples(st.just("get_data"), paths, flags),
        st.tuples(st.just("exists"), open_paths, flags),
        st.tuples(st.just("get_children"), paths, flags),
        st.tuples(st.just("get_acl"), paths),
        st.tuples(st.just("set_acl"), st.sampled_from(["/s", "/s/x"]), st.sampled_from(ACLS), versions),
        st.lists(parts, min_size=1, max_size=4).map(tuple),
        st.sampled_from([(), ("end",)]),
    ),
)


def call(twin: Any, root: str, index: int, step: Any) -> Any:
    """Run a step on one of the twins."""
    if isinstance(step, CreateOp):
        return twin.do(
            index,
            "create",
            root + step.path,
            step.data,
            ephemeral=step.ephemeral,
            sequential=step.sequential,
            acl=step.acl,
        )
    if isinstance(step, DeleteOp):
        return twin.do(index, "delete", root + step.path, step.version)
    if isinstance(step, SetDataOp):
        return twin.do(index, "set_data", root + step.path, step.data, step.version)
    if not step:
        return twin.do(index, "get_children", root, watch=True)
    if step == ("end",):
        return twin.end_session(index)
    if not isinstance(step[0], str):
        return twin.do(index, "multi", tuple(part._replace(path=root + part.path) for part in step))
    name, path, *rest = step
    if name in ("get_data", "exists", "get_children"):
        return twin.do(index, name, root + path, watch=rest[0])
    return twin.do(index, name, root + path, *rest)


def normal(outcome: Any, root: str) -> Any:
    """Return the outcome with paths relative to the root."""
    if isinstance(outcome, str):
        return outcome.removeprefix(root)
    if isinstance(outcome, tuple):
        return tuple(normal(each, root) for each in outcome)
    return outcome


@pytest.fixture(scope="module")
def real():
    from comparisons.zookeeper_twins import RealTwin

    with real_ensemble(3) as hosts:
        twin = RealTwin(hosts)
        try:
            yield twin
        finally:
            twin.close()


@pytest.fixture(scope="module")
def roots():
    return (f"/t{number}" for number in range(1_000_000))


#: Initial znodes. Each example creates a random subset.
BEGINNINGS = (
    (0, CreateOp("/a", "")),
    (1, CreateOp("/b", "", ephemeral=True)),
    (0, CreateOp("/a/a", "")),
    (0, CreateOp("/s", "", acl=CREATOR_ALL_ACL)),
    (1, CreateOp("/a/b", "", ephemeral=True)),
)
scripts = st.builds(
    lambda present, rest: [step for step, wanted in zip(BEGINNINGS, present, strict=True) if wanted] + rest,
    st.tuples(*[st.sampled_from([True, True, False])] * len(BEGINNINGS)),
    st.lists(steps, min_size=8, max_size=30),
)


#: Examples that always run: a znode that is deleted and created again under a watch; ephemerals whose session ends; a
#: failed multi; ACLs.
ALWAYS = (
    [
        (0, CreateOp("/a", "x")),
        (1, ("get_data", "/a", True)),
        (1, ("get_children", "/a", True)),
        (0, DeleteOp("/a")),
        (0, CreateOp("/a", "y")),
        (1, ("get_data", "/a", False)),
    ],
    [
        (0, CreateOp("/a", "")),
        (0, CreateOp("/a/a", "", ephemeral=True)),
        (0, CreateOp("/a/b", "", ephemeral=True)),
        (1, ("get_children", "/a", True)),
        (1, ("exists", "/a/a", True)),
        (0, ("end",)),
        (1, ("get_children", "/a", False)),
    ],
    [
        (0, CreateOp("/a", "")),
        (0, (CreateOp("/b", ""), SetDataOp("/a", "x"), CheckOp("/a", 7), DeleteOp("/b"))),
        (1, ("exists", "/b", True)),
        (0, (CreateOp("/b", ""), SetDataOp("/a", "x", 0), DeleteOp("/b"))),
        (1, ("get_data", "/a", False)),
    ],
    [
        (0, CreateOp("/s", "", acl=CREATOR_ALL_ACL)),
        (1, ("get_data", "/s", True)),
        (1, SetDataOp("/s", "x")),
        (1, CreateOp("/s/x", "")),
        (1, ("get_acl", "/s")),
        (0, ("set_acl", "/s", READ_ACL, 0)),
        (1, ("get_acl", "/s")),
        (1, ("get_data", "/s", True)),
        (0, ("set_acl", "/s", OPEN_ACL, 0)),
        (0, ("set_acl", "/s", OPEN_ACL, 1)),
        (0, ("set_acl", "/s", OPEN_ACL, -1)),
    ],
)


@pytest.mark.conformance
@example(ALWAYS[0])
@example(ALWAYS[1])
@example(ALWAYS[2])
@example(ALWAYS[3])
@settings(
    max_examples=int(os.environ.get("FENCEPOST_CONFORMANCE", "30")),
    deadline=None,
    derandomize=True,
    database=None,
    phases=[Phase.explicit, Phase.generate, Phase.shrink],
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow, HealthCheck.data_too_large],
)
@given(scripts)
def test_the_model_answers_as_zookeeper_does(real, roots, script):
    from comparisons.zookeeper_twins import ModelTwin

    root = next(roots)
    model = ModelTwin(root)
    real.begin(root)
    for number, (index, step) in enumerate(script):
        expected = normal(call(real, root, index, step), root)
        found = normal(call(model, root, index, step), root)
        if not isinstance(step, CreateOp | DeleteOp | SetDataOp) and step and not isinstance(step[0], str):
            # In a multi, kazoo's create returns no stat.
            found = tuple((error, path, None if path else stat) for error, path, stat in found)
        assert found == expected, f"step {number}: {step} of session {index}"
        expected_events = real.events()
        found_events = [[(kind, path.removeprefix(root)) for kind, path in seen] for seen in model.events()]
        if step == ("end",):  # a session's ephemerals are deleted in any order
            expected_events, found_events = [
                [sorted(seen) for seen in each] for each in (expected_events, found_events)
            ]
        assert found_events == expected_events, f"events of step {number}: {step} of session {index}"
    assert model.ensemble.violations() == []
