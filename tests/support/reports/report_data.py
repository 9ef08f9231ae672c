"""The data inside a report page."""

import base64
import gzip
import json
import re
from pathlib import Path
from typing import Any


def violations_on(page: Path) -> list[dict[str, Any]]:
    """Return the violations of a page's first picture."""
    found = re.search(r'id="data">(.*?)</script>', page.read_text(encoding="utf-8"), re.DOTALL)
    assert found is not None
    return json.loads(gzip.decompress(base64.b64decode(json.loads(found[1])["pictures"][0]["packed"])))["violations"]
