"""Loads the rules in a user's Python files. Only a file that the user names is loaded, never one that a run names."""

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Any

from fencepost.checkers.suite.registry import RULES
from fencepost.harness.runtime.user_code import execute, read_source
from fencepost.histories.errors import InputError, error_words
from fencepost.histories.user_rule import UserRule


@dataclass(frozen=True, slots=True)
class _RuleFile:
    """Workers get the source, so they run the same rule on another machine, and after the file was edited."""

    path: Path
    source: bytes

    @property
    def digest(self) -> str:
        return hashlib.sha256(self.source).hexdigest()[:16]


@dataclass(frozen=True, slots=True)
class _CodeInFile:
    """Stands for a rule's function or class, which another process could not import."""

    file: _RuleFile
    place: int

    def __call__(self, *arguments: object) -> Any:
        code = _defined_in(self.file)[self.place].code
        assert code is not None
        return code(*arguments)


def load_rules(given: Iterable[UserRule | Path], where: str) -> tuple[UserRule, ...]:
    """Return these rules, and those in these files, which are executed.

    where: the option or the argument that names them.
    Raises InputError for a file that fails or has no rule, and for a name that two rules have.
    """
    rules: dict[str, UserRule] = {}
    for source in given:
        for rule in [source] if isinstance(source, UserRule) else _load(source, where):
            if any(rule.name == built_in.name for built_in in RULES):
                raise InputError(f"{where}: {rule.file}: Fencepost has a rule {rule.name} too; rename yours")
            if rules.setdefault(rule.name, rule).code != rule.code:
                raise InputError(f"{where}: {rule.file}: two rules have the name {rule.name}; rename one")
    return tuple(rules.values())


def _load(path: Path, where: str) -> list[UserRule]:
    file = _RuleFile(path.absolute(), read_source(path, where, "your rules"))
    try:
        rules = _defined_in(file)
    except (Exception, SystemExit) as error:
        raise InputError(f"{where}: {path} cannot be loaded: {error_words(error, str(path))}") from None
    if not rules:
        raise InputError(f"{where}: {path} has no rule; put @fencepost.user_rule before a function or a class")
    return [
        replace(rule, file=str(path), digest=file.digest, code=_CodeInFile(file, place))
        for place, rule in enumerate(rules)
    ]


@cache
def _defined_in(file: _RuleFile) -> list[UserRule]:
    """Execute the file once in each process."""
    module = execute(file.source, file.path, f"fencepost_rules_{file.digest}")
    return list({value.code: value for value in vars(module).values() if isinstance(value, UserRule)}.values())
