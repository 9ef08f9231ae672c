"""The HTTP server of `fencepost serve`: it shows a store's runs and campaigns, and rechecks histories.

The server writes nothing and serves only complete runs inside the store. A name in a URL is looked up among these runs
and never becomes a path. On a loopback address it accepts only loopback names as Host, which prevents DNS rebinding.
"""

import json
import socket
from collections.abc import Mapping
from datetime import datetime
from functools import lru_cache
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from fencepost.checkers.core.verdict import VALID, Verdict
from fencepost.harness.results.report.campaign.files import stored_campaign_page
from fencepost.harness.results.report.campaign.summary import SUMMARIES
from fencepost.harness.results.report.page import page
from fencepost.harness.results.report.writing import SHRUNK, report_page, stored_run
from fencepost.harness.results.runs.loading import load_run, stored_report
from fencepost.harness.results.runs.recheck import recheck
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.runs.store import stored_runs
from fencepost.harness.results.terminal.output import replay_line
from fencepost.harness.results.violations.order import explained_first
from fencepost.harness.spec.plugins.plugin import changed_words
from fencepost.histories.errors import FencepostError, InputError
from fencepost.histories.store import HISTORY, REPLAY, RESULTS, read_json, run_file
from fencepost.histories.streamed_json import to_json_data

LOOPBACK = ("127.0.0.1", "localhost", "::1")


class StoreServer(ThreadingHTTPServer):
    """Serves one store. Raises OSError if it cannot listen on the address."""

    daemon_threads = True

    def __init__(self, store: Path, host: str, port: int) -> None:
        self.store = store
        self.names = LOOPBACK if host in LOOPBACK else None
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        super().__init__((host, port), _Handler)

    def runs(self) -> dict[str, Path]:
        """Return the store's complete runs by name, newest first. Symbolic links that leave the store are ignored."""
        root = self.store.resolve()
        return {run.name: run for run in stored_runs(self.store) if run.resolve().parent == root}

    def campaigns(self) -> dict[str, Path]:
        """Return the summaries of the store's campaigns by name, also without the links that leave the store."""
        root = self.store.resolve()
        return {path.stem: path for path in self.store.glob(SUMMARIES) if path.resolve().parent == root}


class _Handler(BaseHTTPRequestHandler):
    server: StoreServer
    server_version, sys_version = "fencepost", ""

    def do_GET(self) -> None:
        if self.server.names is not None and urlsplit(f"//{self.headers.get('Host', '')}").hostname not in (
            self.server.names
        ):
            self.send_error(HTTPStatus.FORBIDDEN, "This server accepts only localhost as the host name")
            return
        parts = [unquote(part) for part in urlsplit(self.path).path.split("/")[1:]]
        run = self.server.runs().get(parts[1]) if len(parts) == 3 and parts[0] == "runs" else None
        campaign = self.server.campaigns().get(parts[1]) if len(parts) == 2 and parts[0] == "campaigns" else None
        try:
            if parts == [""]:
                self._answer(store_page(self.server.store, self.server.runs()), "text/html")
            elif campaign is not None:
                self._answer(_campaign_page(campaign, self.server.runs()), "text/html")
            elif run is not None and parts[2] == "report":
                self._answer(_report_page(run, _versions(run)), "text/html")
            elif run is not None and parts[2] == "check":
                self._answer(json.dumps(_rechecked(run), default=to_json_data), "application/json")
            else:
                why = "It may have been deleted, or replaced by a later run."
                self._refuse(HTTPStatus.NOT_FOUND, "There is no such run in this store", why)
        except FencepostError as error:
            self._refuse(HTTPStatus.UNPROCESSABLE_ENTITY, "This run cannot be read", str(error))

    def _refuse(self, status: HTTPStatus, title: str, why: str) -> None:
        text = page(f"{title} - Fencepost", {"title": title, "why": why}, "store.html", ("words.js", "missing.js"))
        self._answer(text, "text/html", status)

    def _answer(self, text: str, kind: str, status: HTTPStatus = HTTPStatus.OK) -> None:
        body = text.encode()
        self.send_response(status)
        for name, value in (
            ("Content-Type", f"{kind}; charset=utf-8"),
            ("Content-Length", str(len(body))),
            ("X-Content-Type-Options", "nosniff"),
            ("Cache-Control", "no-store"),
        ):
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """Do not log requests."""

    def log_error(self, *args: Any) -> None:
        """Do not log errors."""


@lru_cache(maxsize=16)
def _report_page(run: Path, versions: tuple[tuple[Path, int], ...]) -> str:
    """Return a run's page. It is made again only if one of its files has changed."""
    return report_page(stored_run(run), home="/")


def _versions(run: Path) -> tuple[tuple[Path, int], ...]:
    """Return when each file of a run, and of its shrunk or original run, last changed."""
    original = run.with_name(run.name.removesuffix(SHRUNK))
    files = (file for folder in (original, run.with_name(original.name + SHRUNK)) for file in folder.rglob("*"))
    try:
        return tuple((file, file.lstat().st_ctime_ns) for file in sorted(files))
    except OSError as error:
        raise InputError(f"{run}: it changed while it was read; load the page again") from error


def _rechecked(run: Path) -> dict[str, Any]:
    report = recheck(run).report
    return {"verdict": report.verdict, "rules": _rules(report)}


def store_page(store: Path, runs: Mapping[str, Path]) -> str:
    """Return the page that lists a store."""
    return page(
        f"{store} - Fencepost",
        {
            "store": str(store),
            "runs": [_run_row(name, run) for name, run in runs.items()],
            "campaigns": [row for path in sorted(store.glob(SUMMARIES)) if (row := _campaign_row(path))],
        },
        body="store.html",
        scripts=("words.js", "table.js", "store.js"),
        may_fetch=True,
    )


def _campaign_page(path: Path, runs: Mapping[str, Path]) -> str:
    def link(run: str | None) -> str | None:
        return f"/runs/{quote(run, safe='')}/report" if run is not None and run in runs else None

    return stored_campaign_page(path, runs, link, home="/")


def _run_row(name: str, run: Path) -> dict[str, Any]:
    """Return a run's row in the table. If the run cannot be read, the row has the error."""
    row = {"name": name, "stored": _time(run / REPLAY), "replay": replay_line(str(run))}
    try:
        report = stored_report(run)
        changed_ns = tuple(path.stat().st_ctime_ns for path in (run / RESULTS, run_file(run, HISTORY)))
        # Only VALID depends on the history's being whole, and most stored runs have failed.
        verdict = _verdict(run, changed_ns) if report.verdict == VALID else report.verdict
    except FencepostError as error:
        return {**row, "verdict": "unreadable", "rules": str(error), "faults": "", "engine": "", "mode": "", "seed": ""}
    cluster = report.run.cluster if report.run else None
    return {
        **row,
        "verdict": verdict,
        "rules": _rules(report),
        "changed": changed_words(report.plugins, report.kafka_code).strip(),
        "replay": replay_line(str(run), plugins=report.plugins, code=report.kafka_code),
        "engine": f"{cluster.engine}, {cluster.release or 'any release'}" if cluster else "",
        "mode": report.mode or "",
        "seed": "" if report.seed is None else report.seed,
        "faults": ", ".join(report.run.coverage.faults) if report.run else "",
    }


@lru_cache(maxsize=4096)
def _verdict(run: Path, changed_ns: tuple[int, ...]) -> Verdict:
    """Return a run's verdict. Its history is read again only if one of its files has changed."""
    return load_run(run).verdict


def _rules(report: RunReport) -> str:
    return ", ".join(dict.fromkeys(violation.rule for violation in explained_first(report.violations)))


def _campaign_row(path: Path) -> dict[str, Any] | None:
    try:
        summary = read_json(path)
    except InputError:
        return None
    if not isinstance(summary, dict) or not isinstance(summary.get("seeds"), list):
        return None
    verdicts = [str(seed.get("verdict")) for seed in summary["seeds"] if isinstance(seed, dict)]
    counts = ", ".join(f"{verdicts.count(verdict)} {verdict}" for verdict in dict.fromkeys(verdicts))
    return {"name": path.stem, "verdict": str(summary.get("verdict")), "seeds": counts, "stored": _time(path)}


def _time(path: Path) -> str:
    return datetime.fromtimestamp(path.stat().st_mtime).isoformat(" ", "seconds")
