"""Generates `bugs.md`."""

from docs.generate.markdown import names_in_code, page, table
from fencepost.model.bugs.catalogue import all_bugs


def render() -> str:
    """The page about the known bugs."""
    rows = [
        (f"`{bug.bug_id}`", bug.mode, bug.what_went_wrong, names_in_code(bug.rules), names_in_code(bug.also),
            bug.source)
        for bug in all_bugs().values()]
    return page(
        "Known bugs", "`--bug ID` switches one on. One of the rules in the fourth column must catch it: `campaign "
        "--until-failure` goes on until one does. Those in the fifth it breaks on its way. `fencepost bugs show ID` "
        "tells more: the versions, the least that triggers it, what mended it, and the guard that it removes. "
        "`fencepost bugs replay ID` shows it in a minimal run, and `--without` what happens without the bug.",
        table(("id", "mode", "what went wrong", "caught by", "breaks, too", "source"), rows))
