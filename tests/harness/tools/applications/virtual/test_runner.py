"""What a coroutine tells pytest, Hypothesis, unittest or a plugin reaches the test, or fails it."""

import re
from pathlib import Path

import pytest
from suite.locations import ROOT
from suite.plugged_pytest import assert_only_these_fail, failures

#: An installed plugin for soft assertions, which keeps them in three places.
PLUGIN = """
import pytest
_failures, _KEY = [], pytest.StashKey()

def expect(what):
    _failures.append(what)

def pytest_runtest_setup(item):
    _failures.clear()
    item.stash[_KEY], item.soft = [], []

@pytest.fixture
def stash_it(request):
    return lambda what: request.node.stash[_KEY].append(what)

@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    yield
    if found := _failures + item.stash[_KEY] + item.soft:
        pytest.fail(f"soft: {found}")
"""
TESTS = """
import contextlib, logging, os, sys, unittest, pytest
from aiokafka import AIOKafkaProducer
from hypothesis import Phase, assume, given, note, settings, strategies as st
from pytest_soft import expect

pytestmark = [
    pytest.mark.virtual_cluster("orders", brokers=1, controllers=1),
]
few = settings(max_examples=2, phases=[Phase.generate], deadline=None)

@pytest.fixture(scope="module")
def run(virtual_cluster):
    async def application(servers, step):
        async with AIOKafkaProducer(bootstrap_servers=servers, enable_idempotence=True) as producer:
            await producer.send_and_wait("orders", b"1")
        step()
    return lambda step: virtual_cluster.run(lambda servers: application(servers, step))

@few
@given(st.data())
def test_draw(run, data):
    def draw():
        with contextlib.suppress(Exception):
            data.draw(st.integers())
    run(draw)

def test_plugin(run):
    run(lambda: expect(7))

def test_skip(run):
    with pytest.raises(pytest.skip.Exception, match="no database"):
        run(lambda: pytest.skip("no database"))
"""
MORE_TESTS = """
@few
@given(st.randoms())
def test_random(run, random):
    run(random.random)

@few
@given(st.booleans())
def test_assume_and_note(run, flag):
    run(lambda: assume(flag) and note("noted " + str(flag)))
    assert not flag

def test_xfail(run):
    with pytest.raises(pytest.xfail.Exception):
        run(pytest.xfail)

@pytest.mark.virtual_cluster(instances=2)
def test_skip_beside_failure(run):
    run(lambda: pytest.skip() if os.environ["FENCEPOST_INSTANCE"] == "0" else 1 / 0)

def test_plugin_elsewhere(run, request, stash_it):
    run(lambda: (stash_it(8), request.node.soft.append(9)))

def test_plugin_with_frame(run):
    run(lambda: expect(sys._getframe()))

def test_property_and_log(run, request, caplog):
    logging.error("old")
    run(lambda: (request.node.user_properties.append(("a", 1)), caplog.clear(), request.node.location))
    assert (request.node.user_properties, caplog.text) == ([("a", 1)], "")

def test_marker(run, request):
    run(lambda: request.applymarker(pytest.mark.xfail(strict=True)))

def test_finalizer(run, request):
    run(lambda: request.addfinalizer(lambda: 1 / 0))

def test_fixture(run, request):
    run(lambda: request.getfixturevalue("tmp_path"))

def test_output(run, capsys):
    run(lambda: capsys.readouterr())

class Case(unittest.TestCase):
    @pytest.fixture(autouse=True)
    def _take(self, run):
        self.simulate = run

    def test_skip(self):
        self.assertRaises(unittest.SkipTest, self.simulate, lambda: self.skipTest("no"))

    def test_subtest(self):
        def step():
            with self.subTest(n=1):
                self.assertEqual(1, 2)
        self.simulate(step)

    def test_cleanup(self):
        self.simulate(lambda: self.addCleanup(self.assertEqual, 3, 4))
"""
FAILING = {"test_draw": "draw before the run", "test_plugin": "soft: [7]"}
MORE_FAILING = {
    "test_random": "draw before the run",
    "test_assume_and_note": "noted True",
    "test_skip_beside_failure": "ZeroDivisionError",
    "test_plugin_elsewhere": "soft: [8, 9]",
    "test_plugin_with_frame": "call the plugin after the run",
    "test_marker": "added a marker",
    "test_finalizer": "added a finalizer",
    "test_fixture": "requested a fixture",
    "test_output": "read the output",
    "Case.test_subtest": "1 != 2",
    "Case.test_cleanup": "cannot leave the coroutine",
}


@pytest.mark.parametrize("has_more", [False, pytest.param(True, marks=pytest.mark.soak)])
def test_the_test_hears_its_coroutine(tmp_path: Path, has_more: bool) -> None:
    (tmp_path / "site-packages").mkdir()
    (tmp_path / "site-packages/pytest_soft.py").write_text(PLUGIN)
    (tmp_path / "conftest.py").write_text(
        f"import sys; sys.path.append({str(tmp_path / 'site-packages')!r}); pytest_plugins = ['pytest_soft']"
    )
    found = failures(tmp_path, TESTS + MORE_TESTS if has_more else TESTS)
    assert_only_these_fail(found, FAILING | MORE_FAILING if has_more else FAILING)


CHANGED = """
import hypothesis.control, pytest, _pytest.assertion.rewrite

PARTS = [(hypothesis.control, "cleanup"), (_pytest.assertion.rewrite, "_format_explanation")]

@pytest.fixture(params=PARTS, ids=[*"hp"])
def changed(request, monkeypatch):
    monkeypatch.delattr(*request.param)

def test_ours(changed, live_cluster):
    pass

def test_theirs(changed):
    pass
"""


def test_a_changed_library_refuses_only_our_fixtures(tmp_path: Path) -> None:
    expected = {"test_ours[h]": "this release of Hypothesis", "test_ours[p]": "this release of pytest"}
    assert_only_these_fail(failures(tmp_path, CHANGED), expected)


def test_only_the_adapters_use_private_parts() -> None:
    private = re.compile(r"(?:from|import) (?:_pytest|hypothesis\.(?:control|internal|core))|\b_(?:mock_|fixture[_i])")
    paths = [path for path in (ROOT / "harness").rglob("*.py") if path.parent.name != "frameworks"]
    assert [path for path in paths if private.search(path.read_text("utf-8"))] == []
