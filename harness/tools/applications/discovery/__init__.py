"""`exec --init`: writes a first `fencepost.toml`, from a project's files and by watching its services.

Reading: `project` finds the containers of a Compose file, `wiring` and `databases` turn them into services and
dependencies, and `project_file` writes that draft.

Watching: start at `attempts`, which repeats `watching` until the services have what they need. `isolation` keeps them
from servers outside the run. Their input comes from `recording`, `sample` or `candidates`, and `unique_ids` finds its
ids. `watched_file` writes the resulting `Discovery`.

What cannot be known becomes a *question*: a value that begins with `???`. No test runs while the file has one.
"""
