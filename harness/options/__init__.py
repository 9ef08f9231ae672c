"""The options that describe a simulated run, and how they become a spec. Commands and the pytest marker share them."""
