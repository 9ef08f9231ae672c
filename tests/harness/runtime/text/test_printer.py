"""Text for people: wrapped between words on terminals, whole in pipes."""

from io import StringIO

import pytest

from fencepost.harness.runtime.text.printer import Printer


def printed(width, write):
    """The lines that `write` puts on a page of that width."""
    file = StringIO()
    write(Printer(file, width))
    return file.getvalue().splitlines()


def because(page):
    page.listed(
        "because", ["broker 1 was cut off from 3.020 s to 12.390 s", "store/a/very/long/path/to/a/run/kraft-7"], 4
    )


def test_wrapped_text_keeps_its_indentation_its_words_and_its_units():
    assert printed(36, because) == [
        "    because  broker 1 was cut off",
        "             from 3.020 s to",
        "             12.390 s",
        "             store/a/very/long/path/to/a/run/kraft-7",
    ]


def test_in_a_pipe_each_line_is_whole(monkeypatch):
    monkeypatch.delenv("COLUMNS", raising=False)
    assert printed(None, because) == [
        "    because  broker 1 was cut off from 3.020 s to 12.390 s",
        "             store/a/very/long/path/to/a/run/kraft-7",
    ]


def test_columns_sets_a_width_anywhere(monkeypatch):
    monkeypatch.setenv("COLUMNS", "36")
    assert printed(None, because) == printed(36, because)


def test_commands_to_copy_are_whole():
    command = "fencepost replay store/kraft-KAFKA-1211-0 --at violation"
    assert printed(20, lambda page: page.command("explain", command, 2)) == [f"  explain  {command}"]


def test_wide_characters_count_twice():
    assert printed(20, lambda page: page.line("一二三四五 六七八九十 a")) == ["一二三四五", "六七八九十 a"]


@pytest.mark.parametrize(
    ("width", "lines"),
    [
        (
            41,
            [
                "partition  node      leader epoch  isr",
                "orders-0   broker 1             3  [1, 2]",
                "orders-0   broker 2            11  []",
            ],
        ),
        (
            26,
            [
                "            leader",
                "  node       epoch  isr",
                "orders-0",
                "  broker 1       3  [1, 2]",
                "  broker 2      11  []",
            ],
        ),
        (
            24,
            [
                "orders-0",
                "  node broker 1, leader",
                "    epoch 3, isr [1, 2]",
                "  node broker 2, leader",
                "    epoch 11, isr []",
            ],
        ),
    ],
)
def test_a_table_folds_where_it_is_too_wide(width, lines):
    rows = [["orders-0", "broker 1", "3", "[1, 2]"], ["orders-0", "broker 2", "11", "[]"]]
    assert printed(width, lambda page: page.table(["partition", "node", "leader epoch", "isr"], rows)) == lines
