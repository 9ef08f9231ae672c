"""Writes the values of a history in messages as histories have them, not as Python does.

>>> literal((3, None, True, {"x": "a"}))
"[3, null, true, {'x': 'a'}]"
"""

#: Python writes these as histories do. A search words every refusal, so they take the short way.
_PLAIN = frozenset({int, str})


def literal(value: object) -> str:
    """Return plain data with `null`, `true` and lists in brackets. Any other object has its own `repr`."""
    if type(value) in _PLAIN:
        return repr(value)
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, list | tuple) and not hasattr(value, "_fields"):
        if _PLAIN.issuperset(map(type, value)):
            return repr(list(value))
        return f"[{', '.join(map(literal, value))}]"
    if isinstance(value, set | frozenset):
        return f"{{{', '.join(sorted(map(literal, value)))}}}"
    if isinstance(value, dict):
        return f"{{{', '.join([f'{literal(key)}: {literal(item)}' for key, item in value.items()])}}}"
    return repr(value)


def key_name(key: object) -> str:
    """Return a key for a sentence: `x`, but `key 2`, which would otherwise read like a value."""
    return key if isinstance(key, str) and key[:1].isalpha() else f"key {literal(key)}"
