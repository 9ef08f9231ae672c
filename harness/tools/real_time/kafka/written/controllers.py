"""Maps the simulation's controllers to real ones, which elect another leader among themselves."""

from fencepost.model.configuration.shape import Shape


class ControllerIds:
    """Which real node stands for each simulated one. Isolated controllers can swap until a fault has hit them."""

    def __init__(self, shape: Shape) -> None:
        self._real = {} if shape.combined else {node: node for node in shape.controller_ids()}
        self._free = set(self._real)

    def real(self, simulated: int) -> int:
        """Return the real node for a simulated one."""
        return self._real.get(simulated, simulated)

    def match(self, simulated: int, real: int) -> bool:
        """Let a real node stand for a simulated one, if that is still possible. Return whether it does."""
        other = next((node for node, own in self._real.items() if own == real), None)
        if other is not None and {simulated, other} <= self._free:
            self._real[other], self._real[simulated] = self._real[simulated], real
        return self.real(simulated) == real

    def fix(self, simulated: list[int]) -> None:
        """Keep the real nodes of these, because a fault has hit them."""
        self._free.difference_update(simulated)
