"""Print every figure in one run, with the machine it ran on."""

import os
import platform

from benchmarks import advise, kernel, linearizability, simulation

print(f"{platform.python_implementation()} {platform.python_version()} on {platform.system()} {platform.machine()}, "
      f"{os.cpu_count()} cores")
simulation.main(kernel.main())
advise.main([])
linearizability.main(["--timeout", "10"])
