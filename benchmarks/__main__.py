"""Prints a description of the machine, then runs the main benchmarks."""

import os
import platform

from benchmarks import advise, explanations, kernel, linearizability, simulation, verdict, virtual_time, wire

print(
    f"{platform.python_implementation()} {platform.python_version()} on {platform.system()} {platform.machine()}, "
    f"{os.cpu_count()} cores"
)
kernel.main()
simulation.main([])
advise.main([])
explanations.main([])
wire.main([])
virtual_time.main([])
verdict.main([])
linearizability.main(["--timeout", "10"])
