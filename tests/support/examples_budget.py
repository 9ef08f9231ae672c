"""The number of examples of slow property tests: a quarter in `make test`, and all in `make soak`."""

import os


def examples(full: int) -> int:
    return full if "FENCEPOST_SOAK_EXAMPLES" in os.environ else full // 4
