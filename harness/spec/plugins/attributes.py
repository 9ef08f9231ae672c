"""Finds the attributes that both a change and its component assign. They share one `self`, so the names can collide."""

from fencepost.histories.errors import PluginError
from fencepost.model.kernel.changes import assigned_by, component_of, is_users


def check_attributes(change: type) -> None:
    """Raise PluginError if a change introduces an attribute or a helper whose name the model uses for its own state."""
    of_model = _of_model(change)
    for cls in filter(is_users, change.__mro__[:-1]):
        constructor = vars(cls).get("__init__")
        introduced = {name for name, member in vars(cls).items() if not isinstance(member, property)}
        if taken := of_model & (introduced | assigned_by([constructor], unless_read=True)):
            raise PluginError(f"{change.__name__}.{min(taken)} is an attribute of the model too; rename yours")


def assigned_private_attributes(change: type) -> list[str]:
    """Return the model's private attributes to which a change assigns in its methods, as "Class.attribute"."""
    assigned = assigned_by(member for cls in change.__mro__ if is_users(cls) for member in vars(cls).values())
    return [f"{change.__name__}.{name}" for name in sorted(assigned & _of_model(change)) if name.startswith("_")]


def _of_model(change: type) -> set[str]:
    """Return what the component assigns to `self`, also in its variants for other modes."""
    component = component_of(change)
    assert component is not None
    variants: list[type] = component.__subclasses__()
    variants = [cls for cls in variants if not cls.__module__.startswith("fencepost.model.bugs.")]
    classes = [cls for cls in (*component.__mro__, *variants) if not is_users(cls)]
    return assigned_by(member for cls in classes for member in vars(cls).values())
