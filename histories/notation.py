"""Writes the values of a history in messages as histories have them, not as Python does.

>>> written((3, None, True, {"x": "a"}))
"[3, null, true, {'x': 'a'}]"
"""


def written(value: object) -> str:
    """Return plain data with `null`, `true` and lists in brackets. Any other object has its own `repr`."""
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, list | tuple) and not hasattr(value, "_fields"):
        return f"[{', '.join(map(written, value))}]"
    if isinstance(value, set | frozenset):
        return f"{{{', '.join(sorted(map(written, value)))}}}"
    if isinstance(value, dict):
        return f"{{{', '.join([f'{written(key)}: {written(item)}' for key, item in value.items()])}}}"
    return repr(value)
