"""Reading the examples of the documents. `docs/transcripts.py` runs those that show their output."""

import re
import shlex
from pathlib import Path


def examples(page: Path) -> list[list[str]]:
    """The arguments of each line of a page that begins with `fencepost ` or `$ fencepost `."""
    text = page.read_text(encoding="utf-8").replace("\\\n", " ")
    return [shlex.split(line, comments=True) for line in re.findall(r"^(?:\$ )?fencepost (.*)", text, re.MULTILINE)]


def words(text: str) -> str:
    """The text with single spaces only."""
    return " ".join(text.split())


def python_files(page: Path) -> list[str]:
    """The fenced Python of a page that is a file by itself: what begins with its imports."""
    blocks = re.findall(r"^```python\n(.*?)^```", page.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)
    return [block for block in blocks if block.startswith(("import ", "from "))]
