"""The grammar of written faults: of a target, and of what follows the kind in a line.

It says only which words can stand where. `target_text` and `schedule.line_clauses` give each of them its meaning.
"""

import re
from collections.abc import Iterable
from functools import cache
from typing import TYPE_CHECKING, Literal

from fencepost.histories.errors import InputError
from fencepost.nemesis.core.aliases import ROLE_SYNONYMS, SET_SYNONYMS
from fencepost.nemesis.core.targets import ROLE_NEEDS, ROLES

if TYPE_CHECKING:
    from lark import Lark, Token, Tree
    from lark.lexer import TerminalDef

#: The rules with which a text can begin.
Start = Literal["nodes", "on_nodes", "on_requests", "on_calls", "on_topic", "election"]

_RULES = r"""
// What follows the kind. The kind decides which of these applies.
on_nodes:    _opening* _hit?
on_requests: (_opening | request)* _hit?
on_calls:    _when* ((dependency | field | _ON) _opening* _hit?)?
on_topic:    _naming* (to (_when | field)*)?
election:    (_naming | choice | _ELECTION)*

_opening: _when | field | traffic | _OF | _ON
_hit:     (subject | _end) (_when | field | _end)*
_end:     from_ | to | between
_naming:  _when | field | named | _OF | _ON | _ARTICLE | _NOUN
_when:    at | duration | every | times | by | forever | together | in_turn

subject:    nodes
from_:      "from" nodes
to:         "to" nodes
between:    "between" nodes
at:         _AT (AMOUNT | WORD)
duration:   "for" (AMOUNT | WORD)
every:      "every" (AMOUNT | WORD)
times:      TIMES
by:         DIRECTION? "by" (AMOUNT | WORD) | AMOUNT
forever:    "forever" | "permanently"
together:   _TOGETHER
in_turn:    _IN_TURN
field:      FIELD
traffic:    TRAFFIC
request:    REQUEST ("with" WORD)?
dependency: WORD
named:      WORD
choice:     CHOICE

// A target.
nodes:  group (_AND group)* spared?
group:  member (_COMMA member)*
spared: "but" NAME WORD*
member: _determiner* (count _determiner*)? _role
      | _determiner* SHARE
      | ids
      | EVERYONE
count:  (NUMBER | NUMERAL | SHARE) _OF?
ids:    (NUMBER | SPAN)+
_determiner: THE | ITS | ANY | OTHER
_role:  (ROLE | WORD) ids?
      | NUMBERED_ROLE
      | ROLE_OF_PARTITION (_OF? _NOUN? WORD)?
      | ROLE_OF_NAME (_OF? NAME WORD*)?

FIELD.9:     /[^\s=]*=\S*(?<!,)/
_OF.8:       /of(?=\s)|for(?=\s+[a-z_])(?!\s+ever)/
NAME.7:      /(?!(at|for)\s+[0-9])\S+(?<!,)/
AMOUNT.6:    /([-+]?[0-9]+(\.[0-9]+)?\s*({units})?\s*\.\.\s*)?[-+]?[0-9]+(\.[0-9]+)?\s*({units})/
TIMES.6:     /\S+\s+times/
_TOGETHER.6: /at\s+once|simultaneously/
_IN_TURN.6:  /one\s+(by\s+one|at\s+a\s+time)/
TRAFFIC.6:   /(all\s+)?(the\s+)?(packets|messages|traffic|network|links?|connections?)/
EVERYONE.5:  /(all\s+)?(the\s+)?(every(one|thing)(\s+else)?|others|network|rest(\s+of\s+the\s+cluster|(?!\s+of\s)))/
REQUEST.5:   /\w+(?=\s+with\s)|(?-i:[A-Z])\w*/
ROLE.4:      /{roles}/
SHARE.4:     /all|majority|minority|every(?=\s+(broker|controller|server|node|zookeeper|client|follower|replica))/
_AND.4:      /(,\s*)?and/
NUMBERED_ROLE.3:     /(broker|controller|zookeeper|client|instance|node)-?[0-9]+/
ROLE_OF_PARTITION.3: /{roles_of_partitions}/
ROLE_OF_NAME.3:      /{roles_of_names}/
_NOUN.2:     /(partition|topic|group)(?=\s+\S)(?!\s+(at|for|by|every|from|to|and)\s)/
_AT:         /(starting\s+)?(at|after)/
_ON:         "on"
_ARTICLE:    "the"
_ELECTION:   /leader|election/
CHOICE:      /preferred|unclean/
DIRECTION:   /back(wards?)?|forwards?|ahead/
THE:         /the/
ITS:         "its"
ANY:         /an?|any|random/
OTHER:       /other|another|rest\s+of\s+the/
NUMERAL:     /one|two|three|four|five|both/
SPAN.1:      /[0-9]{{1,3}}(-|\s*\.\.\s*)[0-9]{{1,3}}/
NUMBER:      /[0-9]{{1,9}}/
WORD.-1:     /[^\s,=]+/
_COMMA:      ","
_SPACE.9:    /,?\s+(?=(at|for|every|by)\s)|\s+/
%ignore _SPACE
"""
#: The unit of an amount, by each of its spellings.
UNITS = {
    **dict.fromkeys(("ms", "millis", "millisecond", "milliseconds"), "ms"),
    **dict.fromkeys(("s", "sec", "secs", "second", "seconds"), "s"),
    **dict.fromkeys(("m", "min", "mins", "minute", "minutes"), "m"),
    **dict.fromkeys(("h", "hour", "hours"), "h"),
    **dict.fromkeys(("%", "percent"), "%"),
    "us": "us",
    "ppm": "ppm",
}
#: What must follow these words.
_MISSING = {
    **dict.fromkeys(("at", "after", "for", "every"), "give `{word}` with a time"),
    **dict.fromkeys(("from", "to", "between", "and"), "nodes must follow `{word}`"),
    "by": "give `by` with an amount",
}


def parse(text: str, start: Start) -> Tree[Token]:
    """Return the tree of a text. Raises InputError, which names the first word that does not fit."""
    from lark import UnexpectedCharacters, UnexpectedToken

    try:
        return parser(start).parse(text)
    except UnexpectedCharacters as error:
        place = error.pos_in_stream or 0
    except UnexpectedToken as error:
        place = len(text) if error.token.type == "$END" else error.token.start_pos or 0
    before, wrong = "".join(text[:place].split()[-1:]), "".join(text[place:].split()[:1])
    if wrong:
        raise InputError(f"{wrong!r:.40} has no meaning " + (f"after {before!r:.40}" if before else "here"))
    missing = _MISSING.get(before.lower(), 'a role must follow, such as "controllers"')
    raise InputError(missing.format(word=before.lower()))


@cache
def parser(start: Start) -> Lark:
    """Return the parser for a rule. It is built on first use, because most runs have no written fault."""
    from lark import Lark

    by_need: dict[str, list[str]] = {"": [*SET_SYNONYMS], "partition": [], "name": []}
    for word in (*ROLES, *ROLE_SYNONYMS):
        need = ROLE_NEEDS.get(ROLE_SYNONYMS.get(word, word))
        # After `leader` or `coordinator` the name may be missing, so a word of the grammar is not taken for it.
        by_need["" if need in (None, "id") else "partition" if need in ("partition", "group") else "name"].append(word)
    rules = _RULES.format(
        units="|".join(sorted(UNITS, key=len, reverse=True)),
        roles=_either(by_need[""]),
        roles_of_partitions=_either(by_need["partition"]),
        roles_of_names=_either(by_need["name"]),
    )
    return Lark(rules, parser="lalr", start=start, edit_terminals=_as_whole_words, g_regex_flags=re.IGNORECASE)


def _either(roles: Iterable[str]) -> str:
    """Return the pattern for these roles, the longest first, also as plurals and with a space for the hyphen."""
    return "(" + "|".join(role.replace("-", r"(-|\s+)") for role in sorted(roles, key=len, reverse=True)) + ")s?"


def _as_whole_words(terminal: TerminalDef) -> None:
    from lark.lexer import PatternRE

    if terminal.name not in ("_COMMA", "_SPACE"):
        terminal.pattern = PatternRE(rf"(?:{terminal.pattern.to_regexp()})(?![^\s,])")
