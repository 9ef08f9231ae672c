"""Draws commands and their output as an animated SVG. GitHub shows it, because it needs only CSS."""

from collections.abc import Iterable, Iterator
from html import escape

from rich.console import Console
from rich.terminal_theme import MONOKAI
from rich.text import Text

_COLUMNS, _CHARACTER_PX, _LINE_PX, _MARGIN_PX = 80, 8.4, 18, 16
_TYPING_S, _OUTPUT_S, _READING_S = 0.7, 0.05, 2.5
# A line is visible by default, so a viewer without animations shows the end of the recording.
_STYLE = """\
text { font: 14px ui-monospace, Menlo, Consolas, "DejaVu Sans Mono", monospace; fill: #ddd; white-space: pre }
@media (prefers-reduced-motion: no-preference) { text { animation: appear 0.01s backwards } }
@keyframes appear { from { opacity: 0 } }"""


def svg_of(steps: Iterable[tuple[str, str]]) -> str:
    """Return the picture of a terminal. steps: each command, and its output with ANSI colours."""
    rows = [
        f'<text x="{_MARGIN_PX}" y="{_MARGIN_PX + _LINE_PX * number}" style="animation-delay: {at_s:.2f}s">'
        f"{_spans(line)}</text>"
        for number, (at_s, line) in enumerate(_timed_lines(steps), 1)
    ]
    width, height = round(_COLUMNS * _CHARACTER_PX) + 2 * _MARGIN_PX, len(rows) * _LINE_PX + 2 * _MARGIN_PX
    return "\n".join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" xml:space="preserve">',
            f"<style>\n{_STYLE}\n</style>",
            '<rect width="100%" height="100%" rx="8" fill="#1c1e22"/>',
            *rows,
            "</svg>\n",
        ]
    )


def _timed_lines(steps: Iterable[tuple[str, str]]) -> Iterator[tuple[float, Text]]:
    """Yield each line with the second at which it appears. The waits of the real commands are shortened."""
    at_s = 0.0
    for command, output in steps:
        for line in f"$ {command}".splitlines():
            yield at_s, Text(line, "bold bright_white")
            at_s += _TYPING_S
        for shown in Text.from_ansi(output.rstrip()).wrap(Console(), _COLUMNS):
            yield at_s, shown
            at_s += _OUTPUT_S
        yield at_s, Text()
        at_s += _READING_S


def _spans(line: Text) -> str:
    parts = []
    for text, style, _ in line.render(Console()):
        style = Console().get_style(line.style or "none") + style
        attributes = f' fill="{style.color.get_truecolor(MONOKAI).hex}"' if style.color else ""
        attributes += ' font-weight="bold"' * bool(style.bold) + ' fill-opacity="0.6"' * bool(style.dim)
        parts.append(f"<tspan{attributes}>{escape(text, quote=False)}</tspan>")
    return "".join(parts)
