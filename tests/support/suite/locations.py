"""Where the checkout and the data that tests read are."""

from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
#: Runs that were stored in format 1.
FORMAT_1 = ROOT / "tests" / "compatibility" / "format_1"
#: Optional data beside the checkout. Tests that read it are skipped without it.
SHARED = ROOT.parent / "shared"
