"""A real browser without a window: what a page became, and what its console says."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

_NAMES = ("chromium", "chromium-browser", "google-chrome", "google-chrome-stable")


def opened(address: str, profile: Path, picture: Path | None = None) -> tuple[str, list[str]]:
    """The document after its scripts have run, and the console's lines. Skips the test where there is no browser.

    address: a URL. profile: a new directory for what the browser writes. picture: where to put a PNG of the window, of
    1280 by 900 pixels; the document is empty then.
    """
    browser = next(filter(None, map(shutil.which, _NAMES)), None)
    if browser is None:
        pytest.skip("no Chromium here")
    done = subprocess.run(
        [
            browser,
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-extensions",
            "--no-first-run",
            "--disable-background-networking",
            f"--user-data-dir={profile}",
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
