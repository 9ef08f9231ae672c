"""Says what to do about an error of the real machine. Such an error is never a finding about a program."""

import errno
import os
import tempfile

_REMEDIES = {
    errno.EMFILE: "raise the hard limit of open files (`ulimit -Hn`), or use fewer partitions or a shorter run",
    errno.ENFILE: "raise the system's limit of open files, or use fewer --jobs",
    errno.ENOSPC: "free some space in {folder}, or set TMPDIR to another folder",
    errno.EDQUOT: "free some space in {folder}, or set TMPDIR to another folder",
    errno.EFBIG: "raise the limit of a file's size (`ulimit -f`)",
    errno.EACCES: "check the permissions of {folder} and your umask, or set TMPDIR to another folder",
    errno.ENOMEM: "free some memory, or use fewer --jobs",
}
_OTHER_REMEDY = "check the limits of this machine (`ulimit -a`) and the folder {folder}, or set TMPDIR to another one"


def machine_failure(error: str) -> str:
    """Return a sentence with an error and its remedy.

    error: has the text of an errno, which is all that the JDK and `shutil` keep of one.
    """
    number = max(
        (remedy for remedy in _REMEDIES if os.strerror(remedy) in error),
        key=lambda code: len(os.strerror(code)),
        default=0,
    )
    cause, remedy = (os.strerror(number), _REMEDIES[number]) if number else (error, _OTHER_REMEDY)
    return f"this machine could not carry out the run: {cause}; {remedy.format(folder=tempfile.gettempdir())}"
