"""The pages in Chromium: what they say, where their links lead, and what their addresses keep."""

import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from suite.browser import Tab, tab

from fencepost.harness.results.report.store_server import StoreServer

pytestmark = [pytest.mark.slow, pytest.mark.needs("chromium")]
ZOMBIE, WIDTH = "zk-ZOMBIE-CTRL-1", 800


class Site:
    """A tab, and the server of a store."""

    def __init__(self, browser: Tab, server: StoreServer) -> None:
        self.browser, self.server, self.value = browser, server, browser.value

    def open(self, path: str) -> None:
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
        site.open("/")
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
