"""The engines that perform a `RunSpec`."""
