"""The checks of `kafka-storage format` (StorageTool, Formatter), as the newest release makes them."""

from collections.abc import Sequence

from fencepost.model.procedures.settings import VOTERS, NodeSettings


class StorageTool:
    """The tool of one release."""

    def refusal(self, settings: NodeSettings, initial_voters: Sequence[int], metadata_version: int) -> str | None:
        """Return why it does not format the disk of a node with this file, or None.

        Without static or initial voters, a controller is formatted with --no-initial-controllers.
        """
        if initial_voters and settings[VOTERS] and self.refuses_both_voters():
            return f"it refuses --initial-controllers and --standalone while {VOTERS} is set"
        is_dynamic = settings.is_controller and bool(initial_voters or not settings[VOTERS])
        if is_dynamic and not self.allows_dynamic_quorum_at(metadata_version):
            return "kraft.version=1 needs metadata.version=3.9-IV0"
        return None

    def refuses_both_voters(self) -> bool:
        """Return whether a static voter cannot be formatted as a dynamic quorum (KAFKA-19489)."""
        return True

    def allows_dynamic_quorum_at(self, metadata_version: int) -> bool:
        """Return True: kraft.version does not depend on metadata.version (KAFKA-19719)."""
        return True
