"""Finds the files on which the results of a user's program depend, and hashes them.

A program is known by its command lines and its folders. These files count:

- those that a command line or a file of code names, and those that the program was seen to read;
- the code and the configuration in its folders, and in those of the scripts that a command line names;
- other files in these folders, if their name or that of their folder occurs in the code.

A file that the program itself has just written does not count, unless it is code. Any doubt makes the hash differ,
which only costs the runs that could have been resumed.
"""

import contextlib
import glob
import hashlib
import os
import re
import time
from collections.abc import Collection, Iterable, Iterator
from itertools import islice
from pathlib import Path

_SOURCE = re.compile(
    r".*\.(py|[cm]?[jt]s|java|kts?|scala|clj|groovy|go|rs|rb|php|exs?|erl|cs|[ch](pp)?|cc|pl|lua|(ba)?sh|sql"
    r"|toml|ya?ml|properties|conf|cfg|ini|env|avsc|proto|gradle|mod|lock|csproj)"
    r"|Makefile|Dockerfile|pom\.xml|(package|appsettings).*\.json"
)
_BUILT = (".jar", ".class", ".so", ".dll", ".beam", ".wasm")
_PACKAGE_FOLDERS = ("site-packages", "dist-packages")
_SKIPPED_FOLDERS = ("__pycache__", "node_modules", *_PACKAGE_FOLDERS)
_WORD = re.compile(r"[\w./*+@-]+")
#: A program with more files in its folders cannot be known.
MOST_FILES = 20_000
#: Beyond so many bytes in all, a file stands for itself by its size and its time.
_MOST_READ_BYTES = 200_000_000
_MOST_SEARCHED_BYTES = 1_000_000


class ProgramFiles:
    """The files of one program.

    began_ns: the wall-clock time from which changes are the program's own.
    ignored: folders that hold no part of it, such as the store.
    words: all words in the program's command lines and code. A data file counts if its name is among them.
    is_complete: false if its folders have more than `MOST_FILES`.
    """

    def __init__(self, began_ns: int, ignored: Collection[Path] = ()) -> None:
        self._began_ns, self._searched = began_ns, {path.resolve() for path in ignored}
        self.words: set[str] = set()
        self.is_complete = True
        self._hashes: dict[Path, str] = {}
        self._others: list[Path] = []
        self._code_changed_ns: dict[Path, int] = {}
        self._read_bytes = self._seen = 0

    def add_named(self, text: str, directory: Path) -> None:
        """Add the files and folders that a command line, an argument or a search path names."""
        words = _WORD.findall(text)
        self.words.update(words)
        for path in _existing([text, *words], directory):
            if os.path.isdir(path):
                self.add_folder(path)
            else:
                self.add_file(path)
                if _SOURCE.fullmatch(path.name):
                    self.add_folder(path.parent)

    def add_folder(self, root: Path) -> None:
        """Add the code in and below a folder, except for hidden folders and installed packages."""
        if (root := root.resolve()) == root.parent:  # a lone slash in a command is no folder of the program
            return
        for name, folders, files in os.walk(root, followlinks=True):
            folder = Path(name).resolve()
            self._seen += 1 + len(files)
            self.is_complete &= self._seen <= MOST_FILES
            if folder in self._searched or "pyvenv.cfg" in files or not self.is_complete:
                folders.clear()
                continue
            self._searched.add(folder)
            folders[:] = sorted(
                candidate for candidate in folders if candidate[0] != "." and candidate not in _SKIPPED_FOLDERS
            )
            for path in (folder / file for file in sorted(files)):
                if _is_code(path):
                    self.add_file(path)
                else:
                    self._others.append(path)

    def add_read(self, path: Path) -> None:
        """Add a file that the program has read.

        If it is in an installed Python package, add all code of that package, because another run may import other
        modules of it.
        """
        package = next((candidate for candidate in path.parents if candidate.parent.name in _PACKAGE_FOLDERS), None)
        if package is None:
            self.add_file(path)
        elif package not in self._searched:
            self._searched.add(package)
            for file in sorted([*package.rglob("*.py"), *package.rglob("*.so")]):
                self.add_file(file, is_searched=False)

    def add_file(self, path: Path, is_searched: bool = True) -> None:
        """Add a file, and those outside its folder that its code names by a relative path."""
        with contextlib.suppress(OSError, RuntimeError):
            if (path := path.resolve()) in self._hashes or not path.is_file():
                return
            status, is_code = path.stat(), _is_code(path)
            is_new = status.st_ctime_ns >= self._began_ns
            if is_new and not is_code:
                return
            if is_code and not is_new:
                self._code_changed_ns[path] = status.st_ctime_ns
            if self._read_bytes + status.st_size > _MOST_READ_BYTES:
                self._hashes[path] = f"{status.st_size} {status.st_mtime_ns}"
                return
            data = path.read_bytes()
            self._read_bytes += len(data)
            self._hashes[path] = hashlib.sha256(data).hexdigest()
            if is_searched and is_code and len(data) <= _MOST_SEARCHED_BYTES and b"\0" not in data:
                self._search(data.decode(errors="replace"), path.parent)

    def _search(self, code: str, directory: Path) -> None:
        words = set(_WORD.findall(code))
        self.words |= words
        for word in sorted(candidate for candidate in words if candidate.startswith("../") and candidate.strip("./*")):
            self.add_named(f"{word} {word}.*", directory)  # an import may leave out the suffix

    def digest(self) -> str:
        """Return the hash of the files' names and contents."""
        names, here = {part for word in self.words for part in word.split("/")}, Path.cwd()
        for path in self._others:
            is_named = path.name in names or (path.parent.name in names and path.parent != here)
            if is_named and path.suffix != ".log":
                self.add_file(path)
        listed = sorted((os.path.relpath(path), digest) for path, digest in self._hashes.items())
        return hashlib.sha256(ascii(listed).encode()).hexdigest()

    def has_changed(self) -> bool:
        """Return whether any of the code was edited since it was hashed."""
        try:
            return any(path.stat().st_ctime_ns != time_ns for path, time_ns in self._code_changed_ns.items())
        except OSError:
            return True


def digest_of(class_paths: Iterable[str]) -> str:
    """Return the hash of the files on these class paths."""
    files = ProgramFiles(time.time_ns())
    for entry in (entry for path in class_paths for entry in path.split(os.pathsep)):
        files.add_named(entry, Path())
    return files.digest()


def _is_code(path: Path) -> bool:
    return bool(_SOURCE.fullmatch(path.name)) or path.suffix in _BUILT or (not path.suffix and os.access(path, os.X_OK))


def _existing(words: Iterable[str], directory: Path) -> Iterator[Path]:
    for word in dict.fromkeys(candidate for candidate in words if candidate.strip("/*")):
        names = sorted(islice(glob.iglob(word, root_dir=directory), MOST_FILES)) if "*" in word else [word]
        yield from (directory / name for name in names if os.path.exists(directory / name))
