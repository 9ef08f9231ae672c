"""Loads plugins, and stores them in a spec.

Only a file that the user names is loaded, never one that a stored run names.
"""

import hashlib
import os
import shlex
import sys
import traceback
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, redirect_stdout
from dataclasses import dataclass, field, replace
from itertools import zip_longest
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

from fencepost.harness.java.kafka_code.choice import KafkaCode, part_words
from fencepost.harness.runtime.user_code import read_source
from fencepost.harness.spec.plugins.attributes import assigned_private_attributes
from fencepost.harness.spec.plugins.interrupts import naming_hung_line
from fencepost.harness.spec.plugins.siblings import Sibling, siblings_of
from fencepost.histories.errors import InputError, PluginError, error_words
from fencepost.histories.user_rule import UserRule
from fencepost.model.kernel.changes import component_of
from fencepost.model.kernel.patches import in_calling_order

if TYPE_CHECKING:
    from fencepost.harness.spec.plugins.contents import Contents
    from fencepost.harness.spec.plugins.parts import PartKind


@dataclass(frozen=True, slots=True)
class Plugin:
    """A user's Python file with rules, changes of the model, targets, faults or workloads.

    file: its name as the user gave it. It is only shown.
    digest: covers its siblings too, which are the modules beside it that it imports.
    changes: the names of its subclasses of components that are switched on.
    source, path, siblings: the source is None in a stored run. Workers get it, so they run the same code on another
        machine, and after the file was edited.
    removed_overrides: those that an experiment leaves out, as "Class.method". Such a run is never stored.
    """

    file: str
    digest: str
    changes: tuple[str, ...] = ()
    source: bytes | None = field(default=None, compare=False, repr=False)
    path: Path = field(default=Path(), compare=False, repr=False)
    siblings: tuple[Sibling, ...] = field(default=(), compare=False, repr=False)
    removed_overrides: tuple[str, ...] = ()

    @property
    def contents(self) -> Contents:
        """What the file defines. Raises InputError if only a stored run names it."""
        from fencepost.harness.spec.plugins.contents import contents_of

        if self.source is None:
            raise InputError(f"the run needs a plugin, whose code is not stored; add{plugin_options([self])}")
        return contents_of(self.source, self.path, self.digest, self.siblings)

    @property
    def files(self) -> dict[str, str]:
        """The path of its file and of each sibling -> the name to show."""
        beside = {
            str(self.path.parent / sibling.file): str(Path(self.file).parent / sibling.file)
            for sibling in self.siblings
        }
        return {**beside, str(self.path): self.file}

    @property
    def rules(self) -> list[UserRule]:
        """The file's rules, in a form that can be sent to workers."""
        return [
            replace(rule, file=self.file, digest=self.digest, code=_RuleInPlugin(self, index))
            for index, rule in enumerate(self.contents.rules)
        ]

    def to_data(self) -> dict[str, Any]:
        """Return the plugin as a spec stores it."""
        return {"file": self.file, "digest": self.digest, "changes": list(self.changes)}

    @classmethod
    def all_from_data(cls, data: object, where: str) -> tuple[Self, ...]:
        """Read a list of the results of `to_data`. Raises InputError."""
        if not isinstance(data, list | tuple) or not all(map(_is_stored_plugin, data)):
            raise InputError(f"{where}: plugins must be a list of objects with a file, a digest and a list of changes")
        return tuple(cls(entry["file"], entry["digest"], tuple(entry["changes"])) for entry in data)


def _is_stored_plugin(data: object) -> bool:
    if not isinstance(data, dict) or not isinstance(data.get("changes"), list):
        return False
    return all(isinstance(text, str) for text in (data.get("file"), data.get("digest"), *data["changes"]))


@dataclass(frozen=True, slots=True)
class _RuleInPlugin:
    """Stands for a rule's function or class, which another process could not import."""

    plugin: Plugin
    index: int

    def __call__(self, *arguments: object) -> Any:
        code = self.plugin.contents.rules[self.index].code
        assert code is not None
        return code(*arguments)


def load_plugins(files: Iterable[object], where: str) -> tuple[Plugin, ...]:
    """Execute these files, and return each once. Raises InputError for one that fails, or contradicts another.

    where: the option or the argument that names them.
    """
    files = [files] if isinstance(files, str | os.PathLike) else files
    loaded = [file if isinstance(file, Plugin) else _load(file, where) for file in files]
    plugins = tuple({plugin.digest: plugin for plugin in loaded}.values())
    changes = changes_in(plugins)
    names = [("change", change.__name__) for change in changes]
    for plugin in plugins:
        names += [*plugin.contents.functions, *(("rule", rule.name) for rule in plugin.rules)]
    for kind, name in names:
        if names.count((kind, name)) > 1:
            raise InputError(f"{where}: two {kind}s have the name {name}; rename one")
    try:
        for change in changes:
            in_calling_order([other for other in changes if component_of(other) in change.__mro__])
    except ValueError as error:
        raise InputError(f"{where}: {error}; call super() in one of them") from None
    return plugins


def _load(file: object, where: str) -> Plugin:
    if not isinstance(file, str | os.PathLike):
        raise InputError(f"{where}: {file!r:.60} is no path; put it into a Python file, and name that")
    path = Path(file)
    source = read_source(path, where, "your plugin")
    siblings = siblings_of(source, path.absolute(), where)
    unit = b"\0".join([source, *(part for sibling in siblings for part in (sibling.name.encode(), sibling.source))])
    digest = hashlib.sha256(unit.replace(b"\r\n", b"\n")).hexdigest()[:16]
    plugin = Plugin(str(path), digest, source=source, path=path.absolute(), siblings=siblings)
    try:
        with naming_hung_line(plugin.files):
            contents = plugin.contents
    except PluginError as error:
        raise InputError(f"{where}: {path}: {error}") from None
    except (Exception, SystemExit) as error:
        raise InputError(
            f"{where}: {path} cannot be loaded: {_raised_words(error, plugin.files) or error_words(error, str(path))}"
        ) from None
    if not (contents.rules or contents.changes or contents.functions):
        raise InputError(
            f"{where}: {path} has no rule, change, target, fault or workload; extend a component of fencepost.plugin, "
            "or use one of its decorators"
        )
    return replace(plugin, changes=tuple(change.__name__ for change in contents.changes))


def changes_in(plugins: Iterable[Plugin]) -> list[type]:
    """Return the plugins' changes of the model that are switched on.

    Raises InputError if the code of one was not given.
    """
    changed = [plugin for plugin in plugins if plugin.changes]
    return [change for plugin in changed for change in plugin.contents.changes if change.__name__ in plugin.changes]


def change_names(plugins: Iterable[Plugin]) -> list[str]:
    """Return the class names of the changes that are switched on."""
    return [name for plugin in plugins for name in plugin.changes]


def waived_rules(plugins: Iterable[Plugin]) -> list[str]:
    """Return the rules that the changes name in their attribute `waives`."""
    return sorted({rule for change in changes_in(plugins) for rule in getattr(change, "waives", ())})


def changed_words(plugins: Iterable[Plugin], code: KafkaCode | None = None) -> str:
    """Return what a headline adds for these plugins and Kafka's code: " (model changed by FastCommit)", or nothing."""
    names = ", ".join(change_names(plugins))
    excluded = f"; need not run: {', '.join(code.excluded)}" if code and code.excluded else ""
    whose = f"{part_words(code.parts)} of" if code and code.parts else "whole Kafka with"
    parts = f" ({whose} {code.build.words}{excluded})" if code else ""
    return parts + (f" (model changed by {names})" if names else "")


def other_code(stored: Sequence[Plugin], given: Sequence[Plugin]) -> list[str]:
    """Return a sentence on each given plugin whose code a stored run did not have."""
    sentences = []
    for old, new in zip_longest(stored, with_given(stored, given)):
        if old is None:
            sentences.append(f"the run was stored without {new.file}")
        elif old.digest != new.digest and Path(old.file).name == Path(new.file).name:
            sentences.append(f"{new.file} has been edited since this run was stored")
        elif old.digest != new.digest:
            sentences.append(f"{new.file} takes the place of {old.file}")
    return sentences


def functions_in(plugins: Iterable[Plugin], kind: PartKind) -> dict[str, Callable[..., Any]]:
    """Return the targets, the faults or the workloads of the loaded plugins, by name."""
    return {
        name: function
        for plugin in plugins
        if plugin.source is not None
        for (its_kind, name), function in plugin.contents.functions.items()
        if its_kind == kind
    }


def with_given(stored: Sequence[Plugin], given: Sequence[Plugin]) -> tuple[Plugin, ...]:
    """Merge the plugins of a stored run with those that the user has given.

    A given file replaces the one with its digest or its name. Another file with changes replaces the changes whose code
    is missing, so that a repair can be saved under a new name.
    """
    unused, plugins = list(given), list(stored)
    tests: tuple[Callable[[Plugin, Plugin], bool], ...] = (
        lambda old, new: old.digest == new.digest,
        lambda old, new: Path(old.file).name == Path(new.file).name,
        lambda old, new: old.source is None and bool(old.changes and new.changes),
    )
    for replaces in tests:
        for index, old in enumerate(stored):
            new = next((plugin for plugin in unused if replaces(old, plugin)), None)
            if new is not None and plugins[index] is old:
                plugins[index] = new
                unused.remove(new)
    return (*plugins, *unused)


def plugin_options(plugins: Iterable[Plugin], code: KafkaCode | None = None) -> str:
    """Return the options that name these plugins and Kafka's code in a command, each with a leading space."""
    return "".join(f" --plugin {shlex.quote(plugin.file)}" for plugin in plugins) + (code.options if code else "")


@contextmanager
def running(plugins: Sequence[Plugin]) -> Iterator[None]:
    """Turn what the plugins' code raises in the block into a PluginError, and keep what it prints out of --json."""
    files = {path: name for plugin in plugins for path, name in plugin.files.items()}
    try:
        with redirect_stdout(sys.stderr), naming_hung_line(files):
            yield
    except KeyboardInterrupt, PluginError:
        raise
    except BaseException as error:  # `sys.exit(0)` and `pytest.skip` would end in a pass
        if words := _raised_words(error, files):
            raise PluginError(f"the plugin raised {words}") from error
        if taken := [name for change in changes_in(plugins) for name in assigned_private_attributes(change)]:
            cause = f"the plugin assigns to {taken[0]}, an attribute of the model"
            raise PluginError(f"{cause}, which then raised {error_words(error, '')}; rename yours") from error
        raise


def _raised_words(error: BaseException, files: Mapping[str, str]) -> str | None:
    """Describe an exception with the last line of these files that it has passed; None if it has passed none."""
    passed = [frame.filename for frame in traceback.extract_tb(error.__traceback__) if frame.filename in files]
    return error_words(error, passed[-1]).replace(passed[-1], files[passed[-1]]) if passed else None


def plugins_in(stored: Mapping[str, Any]) -> tuple[Plugin, ...]:
    """Return the plugins that a run's results or its header name, without their code. Raises InputError."""
    return Plugin.all_from_data(stored.get("plugins") or (), "the stored run")
