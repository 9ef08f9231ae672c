"""A user's command line runs in the shell, and a substituted value is never code."""

import os
import subprocess

import pytest

from fencepost.harness.runtime import shell
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.histories.errors import InputError

VALUES = [
    "localhost:9092",
    "",
    "[::1]:9092",
    "a  b *",
    "it's",
    '"; touch ran; "',
    "'; touch ran; '",
    "$(touch ran)",
    "`touch ran`",
    "back\\",
    "a\nb",
    "{other}",
]


def run(text, values=None, limit_s=20, **options):
    return ShellCommand("--setup", text).run(values or {}, limit_s, **options)


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_operators_are_not_arguments_of_the_first_program(tmp_path):
    (tmp_path / "seed.sh").write_text("echo seeded")
    assert run("rm -f orders.db && sh seed.sh").stdout == "seeded\n"
    assert (tmp_path / "seed.sh").exists()


@pytest.mark.parametrize(
    ("word", "expected"),
    [
        ("{v}", "%s"),
        ("x={v}y", "x=%sy"),
        ('"{v}"', "%s"),
        ("'{v}'", "%s"),
        ('"it\'s {v}"', "it's %s"),
        ("'a \"{v}\"'", 'a "%s"'),
        ("\\'{v}", "'%s"),
        ('"\\"{v}"', '"%s'),
        ("'\\'{v}", "\\%s"),
        ('"$(printf %s {v})"', "%s"),
        ("\"$( (printf %s '{v}') )\"", "%s"),
        ('"`printf %s {v}`"', "%s"),
        ('"$(true)({v}"', "(%s"),
    ],
)
def test_a_placeholder_is_exactly_its_value(tmp_path, word, expected):
    command = ShellCommand("--setup", f"printf '<%s>' {word}")
    for value in VALUES:
        assert command.run({"v": value, "other": "no"}, 20).stdout == f"<{expected % value}>"
    assert not list(tmp_path.iterdir())


def test_a_value_is_not_code_where_the_quotes_are_misjudged(tmp_path):
    for value in VALUES:
        run("# it's a comment\necho {v}; cat <<END\n{v}\nEND", {"v": value})
    assert not list(tmp_path.iterdir())


def test_other_braces_and_variables_stay():
    text = "v=mine; echo ${v} '{print}' {v}"
    assert run(text, {"v": "1"}).stdout == "mine {print} 1\n"
    assert ShellCommand("--setup", text).placeholders == ["print", "v"]


@pytest.mark.parametrize("text", ["", " ", "touch ran; echo 'hunter2", "touch ran; (hunter2", "touch ran &&"])
def test_a_command_that_the_shell_cannot_read_is_refused_without_running(tmp_path, text):
    with pytest.raises(InputError, match=r"^--setup: ") as raised:
        ShellCommand("--setup", text)
    assert "hunter2" not in str(raised.value)
    assert not list(tmp_path.iterdir())


def test_a_failure_differs_from_a_command_that_did_not_start(tmp_path):
    failed = run("echo out; echo $WORD >&2; exit 3", environment={"WORD": "err"})
    assert (failed.code, failed.no_result, failed.stdout, failed.stderr) == (3, None, "out\n", "err\n")
    assert run("./missing").no_result == "cannot be run: the program was not found"
    (tmp_path / "plain").touch()
    assert run("./plain").no_result == "cannot be run: the program is not executable"


def test_the_end_of_a_long_output_is_kept():
    long = run("printf abc; printf def >&2", keep_bytes=4, merges_output=True)
    assert (long.stdout, long.is_truncated) == ("cdef", True)
    assert not run("printf abc", keep_bytes=3).is_truncated


def test_a_command_that_hangs_is_killed_with_its_children(tmp_path, monkeypatch):
    """The child holds a pipe open, which therefore ends only with it."""
    os.mkfifo(tmp_path / "held")
    wait, ends = shell._wait, []

    def once_the_child_runs(*arguments):
        ends.append(os.open(tmp_path / "held", os.O_RDONLY))
        return wait(*arguments)

    monkeypatch.setattr(shell, "_wait", once_the_child_runs)
    hung = run("(sleep 30; echo survived) > held & sleep 30", limit_s=0.1)
    assert (hung.code, hung.no_result) == (None, "did not end within 0.1 s")
    with os.fdopen(ends[0]) as pipe:
        assert pipe.read() == ""


@pytest.mark.parametrize("survives", [False, True])
def test_ctrl_c_kills_the_command_unless_it_is_to_survive(monkeypatch, survives):
    command, wait, processes = ShellCommand("--resume", "sleep 0.3"), subprocess.Popen.wait, []

    def interrupted(process, timeout):
        monkeypatch.setattr(subprocess.Popen, "wait", wait)
        processes.append(process)
        raise KeyboardInterrupt

    monkeypatch.setattr(subprocess.Popen, "wait", interrupted)
    with pytest.raises(KeyboardInterrupt):
        command.run({}, 20, survives_interrupt=survives)
    assert (processes[0].wait() == 0) == survives
