"""Small histories as files, in Jepsen's form and in Porcupine's. Their operations follow each other."""

import json
from pathlib import Path
from typing import Any

Fields = dict[str, Any]


def op(
    f: str, argument: Any = None, result: Any = None, type_: str = "ok", both: Fields | None = None, **completion: Any
) -> list[Fields]:
    """The two lines of an operation. both: further fields of both lines."""
    common = {"process": 0, "f": f, **(both or {})}
    return [{**common, "type": "invoke", "value": argument}, {**common, "type": type_, "value": result, **completion}]


def write_lines(path: Path, *operations: list[Fields]) -> Path:
    """Write the lines of the operations as JSON Lines."""
    path.write_text("".join(json.dumps(line) + "\n" for lines in operations for line in lines))
    return path


def go(*operations: tuple[Fields, Any]) -> list[Fields]:
    """Porcupine's operations with these inputs and outputs."""
    return [
        {"ClientId": place, "Input": asked, "Call": 10 * place + 1, "Output": answer, "Return": 10 * place + 5}
        for place, (asked, answer) in enumerate(operations)
    ]
