"""The server of `fencepost serve`: what it lists, serves and refuses."""

import json
import re
import shutil
import socket
import threading
from collections import Counter
from collections.abc import Iterator
from http.client import HTTPConnection
from pathlib import Path

import pytest
from suite.browser import opened
from suite.command_line import in_process
from suite.locations import FORMAT_1

from fencepost.checkers.core.claims import Checks, Claim, ClaimKind
from fencepost.harness.results.report.store_server import StoreServer


@pytest.fixture
def server(tmp_path: Path) -> Iterator[StoreServer]:
    """A server of a store with two runs, one that cannot be read, and a link that leads out of it."""
    store = tmp_path / "store"
    for name in ("kraft-1", "zk-1"):
        shutil.copytree(FORMAT_1 / name, store / name)
        shutil.copytree(FORMAT_1 / name, tmp_path / "elsewhere" / name)
    shutil.copy(FORMAT_1 / "campaign-kraft-0-to-0.json", store)
    shutil.copytree(FORMAT_1 / "zk-1", store / "<img src=x>")
    (store / "<img src=x>" / "results.json").write_text("[]")
    (store / "linked").symlink_to(tmp_path / "elsewhere" / "kraft-1")
    with StoreServer(store, "127.0.0.1", 0) as serving:
        thread = threading.Thread(target=serving.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield serving
        serving.shutdown()
        thread.join()


def _get(server: StoreServer, path: str, **headers: str) -> tuple[int, str]:
    connection = HTTPConnection("127.0.0.1", server.server_address[1], timeout=60)
    connection.request("GET", path, headers=headers)
    answer = connection.getresponse()
    status, text = answer.status, answer.read().decode()
    connection.close()
    return status, text


def test_runs_are_shown_and_rechecked_without_writing(server: StoreServer) -> None:
    before = sorted(server.store.rglob("*"))
    status, text = _get(server, "/runs/kraft-1/report")
    assert (status, "kraft-1 - Fencepost</title>" in text) == (200, True)
    status, text = _get(server, "/runs/kraft-1/check")
    assert (status, json.loads(text)["verdict"]) == (200, "invalid")
    assert sorted(server.store.rglob("*")) == before


@pytest.mark.parametrize(
    "path",
    [
        "/runs/linked/report",
        "/runs/../report",
        "/runs/..%2Felsewhere%2Fkraft-1/report",
        "/runs/%2Fetc/report",
        "/kraft-1/history.jsonl",
        "/runs/kraft-1/spec.json",
        "/runs//report",
        "/runs/kraft-1",
        "/%00",
    ],
)
def test_no_path_leads_out_of_the_store(server: StoreServer, path: str) -> None:
    assert _get(server, path)[0] == 404


def test_a_name_of_another_machine_is_refused(server: StoreServer) -> None:
    assert _get(server, "/", Host="store.example")[0] == 403
    assert _get(server, "/", Host="localhost:1")[0] == 200


def test_the_list_reads_no_history_of_a_failed_run(server: StoreServer) -> None:
    (server.store / "kraft-1" / "history.jsonl").write_text("not JSON")
    assert re.search(r'"name": ?"kraft-1",[^{}]*"verdict": ?"invalid"', _get(server, "/")[1])
    assert _get(server, "/runs/kraft-1/report")[0] == 422


def test_a_run_that_cannot_be_read_says_why(server: StoreServer) -> None:
    status, text = _get(server, "/runs/%3Cimg%20src%3Dx%3E/report")
    assert (status, "results are a JSON object" in text, "<img" in text) == (422, True, False)


@pytest.mark.soak
def test_a_browser_lists_the_store(server: StoreServer, tmp_path: Path) -> None:
    document, console = opened(f"http://127.0.0.1:{server.server_address[1]}/", tmp_path / "profile")
    assert console == []
    assert ("3 runs" in document, "1 campaign<" in document, "<img" in document) == (True, True, False)
    assert 'href="/runs/kraft-1/report"' in document
    assert 'href="/campaigns/campaign-kraft-0-to-0"' in document


@pytest.mark.soak
def test_a_browser_shows_the_share_of_skipped_checks_by_rule(server: StoreServer, tmp_path: Path) -> None:
    rules = {
        "Complete": Checks(7),
        "Rarely": Checks(1999, skipped=Counter({"<img src=x>": 1})),
        "Often": Checks(30, skipped=Counter({"deleted-topic": 2, "lost-with-log": 8})),
    }
    claim = Claim(ClaimKind.REPLICATED_LOGS, rules=rules)
    summary = {"verdict": "valid", "seeds": [{"verdict": "valid"}], "claims": [claim.to_json()]}
    (server.store / "campaign-zk-1-to-1.json").write_text(json.dumps(summary))
    url = f"http://127.0.0.1:{server.server_address[1]}/campaigns/campaign-zk-1-to-1"
    document, console = opened(url, tmp_path / "profile")
    assert console == []
    assert re.findall(r">([^>]*% skipped: [^<]*)</p>", document) == [
        "25% skipped: 8 because a log had lost what they rest on, 2 because the topic was deleted",
        "&lt;1% skipped: 1 because &lt;img src=x&gt;",
    ]


def test_a_campaign_links_only_to_the_runs_of_its_store(server: StoreServer) -> None:
    seeds = [{"seed": 1, "verdict": "invalid", "run_directory": f"store/{name}"} for name in ("kraft-1", "linked")]
    (server.store / "campaign-kraft-1-to-2.json").write_text(json.dumps({"verdict": "invalid", "seeds": seeds}))
    _, page = _get(server, "/campaigns/campaign-kraft-1-to-2")
    assert set(re.findall(r'"(/runs/[^"#]*)', page)) == {"/runs/kraft-1/report"}


def test_a_campaign_without_claims_has_a_page_but_a_damaged_one_has_none(server: StoreServer) -> None:
    assert _get(server, "/campaigns/campaign-kraft-0-to-0")[0] == 200
    (server.store / "campaign-damaged.json").write_text('{"seeds": [], "claims": [1]}')
    assert _get(server, "/campaigns/campaign-damaged")[0] == 422


def test_a_bad_store_or_address_gives_a_one_line_error(
    server: StoreServer, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    command = in_process(monkeypatch, capsys)
    code, _, err = command("serve", server.store / "missing")
    assert (code, "there is no such store" in err) == (254, True)
    code, _, err = command("serve", server.store, "--port", server.server_address[1])
    assert (code, "cannot listen there" in err, err.count("\n")) == (254, True, 1)


def test_it_listens_on_an_ipv6_address(tmp_path) -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")
    with StoreServer(tmp_path, "::1", 0) as serving:
        assert serving.server_address[0] == "::1"
