"""The terminal, Ctrl-C, pytest, JUnit and the page render one summary, so they show the same numbers."""

import json
import re
from pathlib import Path
from xml.etree import ElementTree

import pytest
from suite.command_line import Command, in_process

from fencepost.checkers.core.claims import Claim
from fencepost.harness.cli.commands.campaign import output as campaign_output
from fencepost.harness.property.session import SessionSummary

PASS = ("--fault", "kill leader orders-0 for 1s", "--duration", "4s", "--clients", "2")
LOSS = ("--schedule", "last-replica-standing")
FAILURE = ("--schedule", "zombie-controller", "--bug", "ZOMBIE-CTRL")
TITLES = ("single controller", "epoch fencing", "committed offsets", "acknowledged records", "metadata consistency")


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def numbers(line: str) -> list[str]:
    """The figures of a guarantee's line, without the details in parentheses and pytest's advice."""
    return re.findall(r"\d[\d,]*\d|\d", re.split(r" \(|; use ", line)[0])


def in_terminal(text: str) -> dict[str, list[str]]:
    return {title: numbers(re.findall(rf"(?m)^  {title}  +(.*)", text)[0]) for title in TITLES}


def in_junit(path: str) -> dict[str, list[str]]:
    lines = ElementTree.parse(path).findtext("testsuite/system-out").splitlines()
    return {title: numbers(next(line for line in lines if line.startswith(f"{title}:"))) for title in TITLES}


def on_page() -> tuple[dict[str, list[str]], dict]:
    (page,) = Path("store").glob("campaign-*.html")
    data = json.loads(re.findall('id="data">(.*?)</script>', page.read_text())[0])
    assert len(data["invariants"]) == 4
    lines = [line for card in data["invariants"] for line in card["evidence"]]
    return dict(zip(TITLES, map(numbers, lines), strict=True)), data


def campaign(fencepost: Command, arguments: tuple[str, ...]) -> tuple[int, str, str]:
    return fencepost(
        "campaign", "--seed", "1", "--runs", "1", "--jobs", "1", "--no-shrink", "--junit", "c.xml", *arguments
    )


@pytest.mark.slow
@pytest.mark.parametrize("arguments", [PASS, LOSS])
def test_a_pass_has_the_same_numbers_everywhere(
    fencepost: Command, arguments: tuple[str, ...], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    printed, print_campaign = [], campaign_output.print_campaign
    monkeypatch.setattr(
        campaign_output, "print_campaign", lambda *given: (printed.append(given), print_campaign(*given))
    )
    code, text, _ = campaign(fencepost, arguments)
    expected, (of_page, page) = in_terminal(text), on_page()
    assert (code, expected["acknowledged records"] != []) == (0, True)

    (done, *_), session = printed[0], SessionSummary()
    session.add("valid", [Claim.from_json(claim.to_json()) for claim in done.conclusion().claims])
    in_pytest = session.words(None)
    done.interrupted, done.stopped = True, "interrupted"
    print_campaign(done)
    after_ctrl_c = capsys.readouterr().out
    assert after_ctrl_c.startswith("UNKNOWN: interrupted")
    assert [in_terminal(in_pytest), in_terminal(after_ctrl_c), in_junit("c.xml"), of_page] == [expected] * 4

    losses = re.findall(r"by design  +(.*?):", text)
    assert bool(losses) == (arguments == LOSS)
    assert re.findall(r"by design  +(.*?):", in_pytest) == losses
    assert re.findall(r"note: by design: (.*?):", Path("c.xml").read_text()) == losses
    assert [row["amount"] for row in page["losses"]["rows"]] == losses


@pytest.mark.slow
def test_a_failure_has_the_same_numbers_everywhere(fencepost: Command) -> None:
    code, text, _ = campaign(fencepost, FAILURE)
    of_page, page = on_page()
    assert (code, in_junit("c.xml")) == (1, of_page)
    assert (page["invariants"][1]["status"], of_page["epoch fencing"] != []) == ("violated", True)
    assert page["headline"] in " ".join(text.split())


def test_a_run_has_the_numbers_of_its_junit_report(fencepost: Command) -> None:
    _, text, _ = fencepost("run", "--junit", "r.xml", *PASS)
    assert in_terminal(text) == in_junit("r.xml")
