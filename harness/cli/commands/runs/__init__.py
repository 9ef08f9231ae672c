"""The commands for one run: `run`, `replay`, `debug`, `report`, `shrink` and `serve`."""
