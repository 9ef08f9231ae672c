"""A real browser without a window: what a page became, and what its console says."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from suite.prerequisites import BROWSERS, require


def _command(profile: Path) -> list[str]:
    require("chromium")
    browser = next(filter(None, map(shutil.which, BROWSERS)))
    quiet = ("--disable-gpu", "--disable-extensions", "--no-first-run", "--disable-background-networking")
    return [browser, "--headless", "--no-sandbox", *quiet, f"--user-data-dir={profile}"]


def opened(address: str, profile: Path, picture: Path | None = None) -> tuple[str, list[str]]:
    """The document after its scripts have run, and the console's lines. Skips the test where there is no browser.

    address: a URL. profile: a new directory for what the browser writes. picture: where to put a PNG of the window, of
    1280 by 900 pixels; the document is empty then.
    """
    done = subprocess.run(
        [
            *_command(profile),
            "--window-size=1280,900",
            "--virtual-time-budget=5000",
            "--enable-logging=stderr",
            "--v=0",
            "--dump-dom" if picture is None else f"--screenshot={picture}",
            address,
        ],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.stdout or picture is not None, done.stderr[-2000:]
    return done.stdout, re.findall(r"CONSOLE.*", done.stderr)


class Tab:
    """A tab that a test drives through the DevTools protocol. Unlike a window, it can be as narrow as a phone.

    errors: the uncaught exceptions of its pages, and what their security policy has blocked.
    """

    def __init__(self, browser: subprocess.Popen[bytes]) -> None:
        self._browser, self._unread, self._session = browser, b"", {}
        self._is_loaded = False
        self.errors: list[Any] = []
        self._session = self.call(
            "Target.attachToTarget", flatten=True, **self.call("Target.createTarget", url="about:blank")
        )
        for domain in ("Page", "Runtime", "Log"):
            self.call(f"{domain}.enable")

    def call(self, method: str, **parameters: Any) -> dict[str, Any]:
        request = {"id": 1, "method": method, "params": parameters, **self._session}
        self._browser.stdin.write(json.dumps(request).encode() + b"\0")
        self._browser.stdin.flush()
        while "id" not in (message := self._receive()):
            pass
        assert "result" in message, message
        return message["result"]

    def _receive(self) -> dict[str, Any]:
        while b"\0" not in self._unread:
            chunk = self._browser.stdout.read1(1 << 20)
            assert chunk, "the browser has ended"
            self._unread += chunk
        text, _, self._unread = self._unread.partition(b"\0")
        message = json.loads(text)
        self._is_loaded |= message.get("method") == "Page.loadEventFired"
        if message.get("method") in ("Runtime.exceptionThrown", "Log.entryAdded"):
            self.errors.append(message["params"])
        return message

    def value(self, expression: str) -> Any:
        """Evaluate JavaScript in the page."""
        answer = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in answer, (answer, self.errors)
        return answer["result"].get("value")

    def open(self, address: str, width: int) -> None:
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=900, deviceScaleFactor=1, mobile=False)
        self._load("Page.navigate", url=address)

    def follow(self, selector: str) -> None:
        """Click a link, and wait for its page."""
        self.value(f"document.querySelector({selector!r}).href")  # fails if there is no such link
        self._load("Runtime.evaluate", expression=f"document.querySelector({selector!r}).click()")

    def reload(self) -> None:
        self._load("Page.reload")

    def _load(self, method: str, **parameters: Any) -> None:
        self._is_loaded = False
        self.call(method, **parameters)
        while not self._is_loaded:
            self._receive()
        # A report unpacks its data after it has loaded.
        while not self.errors and not self.value("Boolean(document.querySelector('h1'))"):
            self.value("new Promise(resolve => setTimeout(resolve, 50))")

    def overflow(self) -> int:
        """Unfold everything, and return by how many pixels the page is wider than the tab."""
        self.value("document.querySelectorAll('details').forEach(fold => fold.open = true)")
        return self.value("document.documentElement.scrollWidth - document.documentElement.clientWidth")


@contextmanager
def tab(profile: Path) -> Iterator[Tab]:
    """Start a browser with one tab. Skips the test where there is no browser."""
    # Chromium reads the protocol from descriptor 3, and writes it to 4.
    redirect = ["sh", "-c", 'exec "$@" 3<&0 4>&1 >/dev/null 2>&1', "sh"]
    command = [*redirect, *_command(profile), "--remote-debugging-pipe", "--hide-scrollbars", "about:blank"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as browser:
        try:
            yield Tab(browser)
        finally:
            browser.terminate()
