"""The pages in Chromium: what they say, where their links lead, and what their addresses keep."""

import json
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from suite.browser import Tab, tab

from fencepost.harness.results.report.store_server import StoreServer
from fencepost.harness.results.report.writing import CheckedRun, stored_run, write_report
from fencepost.histories.header import Header

pytestmark = [pytest.mark.slow, pytest.mark.needs("chromium")]
ZOMBIE, WIDTH = "zk-ZOMBIE-CTRL-1", 800


class Site:
    """A tab, and the server of a store."""

    def __init__(self, browser: Tab, server: StoreServer) -> None:
        self.browser, self.server, self.value = browser, server, browser.value

    def open(self, path: str) -> None:
        if "#" in path:  # a change of the fragment alone loads no page
            self.browser.open(f"http://127.0.0.1:{self.server.server_address[1]}/?", WIDTH)
        self.browser.open(f"http://127.0.0.1:{self.server.server_address[1]}{path}", WIDTH)
        self.settle()

    def settle(self) -> None:
        self.value("new Promise(resolve => setTimeout(resolve, 300))")

    def text(self, selector: str) -> str:
        return self.value(f"document.querySelector({selector!r}).innerText")

    def press(self, key: str, code: int = 0) -> None:
        for kind in ("keyDown", "keyUp"):
            self.browser.call("Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=code)
        self.settle()

    def reload(self) -> None:
        self.browser.reload()
        self.settle()

    def names(self) -> list[str]:
        return self.value("[...document.querySelectorAll('td[data-label=name] a[href^=\"/runs\"]')].map(a => a.text)")


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """An INVALID, a VALID and an UNKNOWN run, and a campaign whose run breaks several rules."""
    store = tmp_path_factory.mktemp("pages") / "my store"
    for arguments, code in (
        (("run", "--schedule=zombie-controller", "--bug=ZOMBIE-CTRL"), 1),
        (("run", "--seed=1", "--fault=kill the controller at 2s for 1s", "--duration=4s"), 0),
        (("run", "--seed=2", "--fault=kill broker 1 at broker.truncated", "--duration=3s"), 2),
        (("campaign", "--schedule=KAFKA-1211", "--bug=KAFKA-1211", "--runs=1", "--no-shrink", "--jobs=1"), 1),
    ):
        done = subprocess.run([sys.executable, "-m", "fencepost", *arguments, "--store", store], capture_output=True)
        assert done.returncode == code, done
    return store


@pytest.fixture(scope="module")
def site(store: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with StoreServer(store, "127.0.0.1", 0) as server, tab(tmp_path_factory.mktemp("profile")) as browser:
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        yield Site(browser, server)
        server.shutdown()
        assert browser.errors == []


def test_the_list_keeps_its_filter_and_order_after_back(site: Site, store: Path) -> None:
    site.open("/#filter=valid")
    assert site.names() == ["kraft-1"]
    site.value("search.value = 'failed'; search.dispatchEvent(new Event('input'))")
    site.value("for (const _ of [1, 2]) [...document.querySelectorAll('table')].at(-1).querySelector('button').click()")
    names = site.names()
    assert (names[0], len(names)) == (ZOMBIE, 2)
    site.browser.follow("td[data-label=name] a[href^='/runs']")
    assert site.text("h1").startswith("INVALID EpochFencing")
    assert site.text("p.facts a") == "All runs"
    site.value("history.back()")
    site.settle()
    assert (site.names(), site.value("search.value"), site.text("th[aria-sort=descending]")) == (
        names,
        "failed",
        "name",
    )
    assert site.value("document.querySelector('button[title]').title") == f"fencepost replay '{store / ZOMBIE}'"
    assert site.browser.overflow() == 0


def test_a_valid_report_says_what_held_and_what_was_not_tried(site: Site) -> None:
    site.open("/runs/kraft-1/report")
    assert site.text("h1") == "VALID kraft-1: 1 run with 1 fault"
    assert "the model of Kafka" in site.text("p.facts")
    assert site.value("document.querySelectorAll('#invariants .claim').length") == 4
    assert "Held through 1 failover" in site.text("#invariants")
    assert "Committed offsets" in site.text("#untried")
    assert site.value("document.querySelector('button[title]').title").startswith("fencepost replay ")
    assert site.browser.overflow() == 0


def test_an_unknown_report_begins_with_its_cause(site: Site) -> None:
    site.open("/runs/kraft-2/report")
    assert site.text("h1").startswith("UNKNOWN")
    assert "was not injected" in site.text("#words section")
    assert "broker.truncated was not hit" in site.text("#untried")
    assert site.browser.overflow() == 0


def test_the_keyboard_visits_each_step_and_a_reload_keeps_it(site: Site) -> None:
    site.open(f"/runs/{ZOMBIE}/report#step=1")
    details = []
    for number in range(1, site.value("timeline.violation.steps.length") + 1):
        assert f"step={number}" in site.value("location.hash")
        assert site.value("places.details.getBoundingClientRect().top < innerHeight")
        details.append(site.text("#details"))
        site.press("n")
    message = next(number for number, text in enumerate(details, 1) if text.startswith("message"))
    assert "leader 1 in epoch 2 \N{RIGHTWARDS ARROW} leader 1 in epoch 1" in details[-1]
    for _ in range(len(details) - message + 1):
        site.press("p")
    site.reload()
    assert site.text("#details") == details[message - 1]
    assert "obeys broker 2" in site.text(".states tr:nth-child(2) td:last-child")
    assert site.value("[...document.querySelectorAll('.states tr + tr td')].every(cell => cell.textContent)")
    assert site.browser.overflow() == 0


def test_each_card_of_a_campaign_opens_its_own_rule(site: Site, store: Path) -> None:
    site.open(f"/campaigns/{next(store.glob('campaign-*.json')).stem}")
    assert site.browser.overflow() == 0
    site.settle()
    site.reload()
    assert site.value("[...document.querySelectorAll('details')].every(fold => fold.open)")
    assert "Engine: the model of Kafka" in site.text("header")
    cards = site.value(
        "[...document.querySelectorAll('.failure')]"
        ".map(card => [card.querySelector('h3').textContent, card.querySelector('a.open').getAttribute('href')])"
    )
    assert len(cards) > 1
    for rule, address in cards:
        site.open(address)
        assert site.text("h1").startswith(f"INVALID {rule} at")


def test_the_selector_of_violations_keeps_the_focus_and_back_returns(site: Site, store: Path) -> None:
    site.open(f"/runs/{next(store.glob('*KAFKA-1211-[0-9]')).name}/report")
    site.value("document.getElementById('violation').focus()")
    site.press("ArrowDown", 40)
    assert site.value("[violation, document.activeElement.id]") == [1, "violation"]
    site.value("history.back()")
    site.settle()
    assert site.value("violation") == 0


def on_screen(site: Site, element: str) -> bool:
    """Whether the top left corner of an element is in the window, and nothing covers it."""
    corner = f"(({{left, top}}) => document.elementFromPoint(left + 5, top + 5))({element}.getBoundingClientRect())"
    return site.value(f"{element}.contains({corner})")


def test_a_link_keeps_its_event_after_a_shrink(site: Site, store: Path) -> None:
    site.open(f"/runs/{ZOMBIE}/report#step=4")
    details, link = site.text("#details"), site.value("document.querySelector('#details a').hash")
    site.value("document.querySelector('#details a').click()")
    site.settle()
    assert site.text("#details [role=status]").strip() in ("Copied", "It is in the address bar")
    shrunk = store / f"{ZOMBIE}-shrunk"
    shutil.copytree(next(store.glob("*KAFKA-1211-[0-9]")), shrunk)
    try:
        results, original = (json.loads((run / "results.json").read_text()) for run in (shrunk, store / ZOMBIE))
        (shrunk / "results.json").write_text(json.dumps(results | {"shrunk_from": original["digest"]}))
        for name in (shrunk.name, ZOMBIE):
            site.open(f"/runs/{name}/report{link}")
            assert (site.text("#details"), site.text("[aria-pressed=true]")) == (details, "Original run")
            assert site.value("document.getElementById('misfit')") is None
    finally:
        shutil.rmtree(shrunk)


@pytest.mark.parametrize(
    ("fragment", "words"),
    [
        ("run=0123456789ab&event=5", "the run 0123456789ab"),
        ("picture=0&event=5", "an earlier version"),
        ("event=999999", "event 999999"),
        ("step=99", "step 99"),
        ("rule=StrongIsr", "StrongIsr"),
        ("line=1.1.1", "a log line"),
    ],
)
def test_a_link_that_does_not_fit_says_so(site: Site, fragment: str, words: str) -> None:
    site.open(f"/runs/{ZOMBIE}/report#{fragment}")
    assert words in site.text("#misfit")


def test_a_link_to_the_violation_shows_its_event(site: Site) -> None:
    site.open(f"/runs/{ZOMBIE}/report")
    link = site.value("document.querySelector('#details a').hash")
    assert site.value("[scrollY, location.hash.includes('event')]") == [0, False]
    site.open(f"/runs/{ZOMBIE}/report{link}")
    top = site.value("places.canvas.getBoundingClientRect().top + timeline.rowOf(timeline.selected).top")
    assert site.value("scrollY") > 0
    assert 0 < top < site.value("innerHeight")


def test_what_has_the_focus_stays_visible(site: Site) -> None:
    site.open(f"/runs/{ZOMBIE}/report")
    site.value("document.getElementById('search').focus()")
    site.press("Tab", 9)
    assert site.value("document.activeElement.id") == "canvas"
    assert on_screen(site, "places.canvas")
    site.value("places.details.scrollTop = 50")
    site.press("n")
    assert site.value("places.details.scrollTop") == 0
    site.value("{ const step = document.querySelector('.steps button'); step.focus(); step.click(); }")
    assert site.value("document.activeElement.getBoundingClientRect().bottom > 0")
    site.press("/")
    site.press("Escape", 27)
    assert site.value("document.activeElement.id") == "canvas"


@pytest.mark.parametrize(("words", "is_found"), [("killed", True), ("14.620", True), ("murdered", False)])
def test_search_finds_the_words_and_times_of_the_page(site: Site, words: str, is_found: bool) -> None:
    site.open(f"/runs/{ZOMBIE}/report#search={words}")
    assert site.value("timeline.found.length > 0") == is_found


def test_labels_of_overlapping_faults_do_not_cover_each_other(site: Site) -> None:
    """There are six rows. Fault 6 begins just after fault 5 in the last one, and fault 7 long after it."""
    site.open("/runs/kraft-1/report")
    drawn = site.value(
        """{
        const begins = [0, 0, 0, 0, 0, 0, 0.01, 0.6].map(share => share * timeline.end), drawn = [];
        timeline.picture.faults = begins.map((from, n) => [from, timeline.end, `fault number ${n}`, 0]);
        timeline.arrange(); places.canvas.scrollIntoView(); timeline.show(0, timeline.end);
        timeline.context.fillText = text => drawn.push(text);
        timeline.draw();
        drawn.filter(text => text.startsWith("fault number"));
        }"""
    )
    assert drawn == [f"fault number {number}" for number in (0, 1, 2, 3, 4, 5, 7)]


def test_the_list_filters_by_verdict_and_engine_and_all_runs_returns_to_it(site: Site) -> None:
    for fragment, number in (("filter=fail", 2), ("filter=real", 0), ("verdict=unknown", 1), ("engine=other", 0)):
        site.open(f"/#{fragment}")
        assert len(site.names()) == number
    site.value("location.hash = ''")
    site.settle()
    site.value("document.getElementById('verdict').value = 'valid'")
    site.value("document.getElementById('verdict').dispatchEvent(new Event('change'))")
    site.browser.follow("td[data-label=name] a[href^='/runs']")
    site.browser.follow("p.facts a")
    assert (site.names(), site.value("document.getElementById('verdict').value")) == (["kraft-1"], "valid")


def test_a_deleted_run_leads_back_to_the_list(site: Site) -> None:
    before = len(site.browser.errors)
    site.open("/runs/deleted/report")
    assert (site.text("h1"), site.text("a")) == ("There is no such run in this store", "All runs")
    assert ["404" in str(error) for error in site.browser.errors[before:]] == [True]
    del site.browser.errors[before:]


def test_the_journal_marks_its_selection_and_a_log_line_has_a_link(site: Site, store: Path, tmp_path: Path) -> None:
    run = stored_run(store / "kraft-1")
    (tmp_path / "logs").mkdir()
    (tmp_path / "logs" / "1.log").write_text("[1.000 s] INFO first\n[1.000 s] ERROR second\n")
    header = Header.of({**run.header, "target": "kafka", "virtual_time": True})
    page = write_report(CheckedRun(tmp_path, run.report, header, run.events, ["see `fencepost debug`"]))
    site.browser.open(f"{page.as_uri()}#line=1000000.1.2", WIDTH)
    site.settle()
    assert "ERROR second" in site.text(".journal [aria-current]")
    assert site.text("#words > p > code") == "fencepost debug"
    site.value("document.querySelector('.journal .event button').click()")
    assert site.value("[...document.querySelectorAll('.journal [aria-current]')].map(row => row.className)") == [
        "event"
    ]
    site.value("document.querySelector('.journal .line a').click()")
    assert (
        "INFO first" in site.text(".journal [aria-current]"),
        "line=1000000.1.1" in site.value("location.hash"),
    ) == (True, True)
