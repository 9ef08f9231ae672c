"""Mixes known bugs and plugins' changes into the model's components.

A known bug is a subclass of a component that overrides as few of its methods as possible. The model never instantiates
a component directly. It calls the run's composer, which adds the bugs that are switched on:
`composer(RaftReplica)(...)`.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from copy import copy
from typing import Any

from fencepost.model.kernel.change_activity import ChangeActivity, watched
from fencepost.model.kernel.changes import component_of
from fencepost.model.kernel.fencing_checks import counting_refusals
from fencepost.model.kernel.patches import counting_acts, in_calling_order


class Composer:
    """Maps each component class to the class to instantiate in this run.

    patches: the bugs' classes. Each is a subclass of the component that it breaks.
    variants: component -> the subclass that replaces it in some mode. Patches of both classes apply.
    refusals: if set, it counts the refusals of the components' fencing checks.
    acts: if set, it counts how often each patch acts.
    changes: the plugins' subclasses. Their methods go before those of the patches, also in subclasses of a component.
    activity: counts their calls, and their answers that differ from Kafka's.
    Raises ValueError if two patches of one component contradict each other.
    """

    def __init__(
        self,
        patches: Sequence[type] = (),
        variants: Mapping[type, type] | None = None,
        refusals: Counter[str] | None = None,
        acts: Counter[type] | None = None,
        changes: Sequence[type] = (),
        activity: ChangeActivity | None = None,
    ) -> None:
        self._changes = changes
        self.activity = activity or ChangeActivity()
        self._patches = tuple(dict.fromkeys(patches))
        self._acts = acts
        self._variants = variants or {}
        self._refusals = refusals
        self._composed: dict[type, type] = {}

    def __call__[T](self, base: type[T]) -> type[T]:
        """Return `base` or its variant, with all of its patches mixed in."""
        composed = self._composed.get(base)
        if composed is None:
            composed = self._compose(base)
            if self._refusals is not None:
                composed = counting_refusals(self._variants.get(base, base), composed, self._refusals)
            self._composed[base] = composed
        return composed

    def with_variants(self, variants: Mapping[type, type]) -> Composer:
        """Return a composer with the same patches and these variants too."""
        return Composer(
            self._patches, {**self._variants, **variants}, self._refusals, self._acts, self._changes, self.activity
        )

    def with_patches_of(self, other: Composer) -> Composer:
        """Return a composer like this one, but with the other's patches."""
        composer = copy(self)
        composer._patches, composer._composed = other._patches, {}
        return composer

    def counting(self, refusals: Counter[str] | None, acts: Counter[type] | None = None) -> Composer:
        """Return a composer with the same patches and variants, which counts refusals or acts."""
        return Composer(self._patches, self._variants, refusals, acts, self._changes, self.activity)

    def with_changes(self, changes: Sequence[type], comparable: Sequence[str]) -> Composer:
        """Return a composer that also mixes in these changes. comparable: as in `ChangeActivity`."""
        activity = ChangeActivity(changes, comparable)
        return Composer(self._patches, self._variants, self._refusals, self._acts, changes, activity)

    def _compose(self, base: type) -> type:
        variant = self._variants.get(base, base)
        patches = [patch for patch in self._patches if _patched_component(patch) in (base, variant)]
        changes = [change for change in self._changes if component_of(change) in variant.__mro__]
        if not patches and not changes:
            return variant
        patches = in_calling_order(patches)
        if self._acts is not None:
            patches = [counting_acts(patch, self._acts) for patch in patches]
        patches[:0] = map(watched, in_calling_order(changes))
        if variant is not base or changes:
            patches.append(variant)
        namespace: dict[str, Any] = {"__doc__": f"{base.__name__} with {', '.join(p.__name__ for p in patches)}."}
        if changes:
            namespace["change_activity"] = self.activity
        return type(base.__name__, tuple(patches), namespace)


def _patched_component(patch: type) -> type:
    """Return the component that a bug's patch breaks: its first base class that is not a patch."""
    return next(base for base in patch.__mro__[1:] if not base.__module__.startswith("fencepost.model.bugs."))
