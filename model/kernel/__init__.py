"""The simulation kernel: virtual time, random streams, network, disks and nodes. Nothing here depends on Kafka."""

import os

from fencepost.model.kernel.fast_paths import use_fast_paths

use_fast_paths(os.environ.get("FENCEPOST_PURE", "") in ("", "0"))
