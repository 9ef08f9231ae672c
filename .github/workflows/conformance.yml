# The comparison of the model with real Kafka, each week.
name: Conformance

on:
  schedule:
    - cron: "43 3 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  conformance:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/tools
      - uses: actions/setup-python@v7
        with:
          python-version: "3.14"
      - name: Install MongoDB, for which Ubuntu has no package
        run: |
          "$CONDA/bin/conda" create -q -y -p "$RUNNER_TEMP/mongodb" --override-channels -c conda-forge mongodb
          sudo ln -s "$RUNNER_TEMP/mongodb/bin/mongod" /usr/local/bin/mongod
      - name: Allow the network namespaces of real brokers
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run conformance
        env:
          PYTHON: python3.14
          FENCEPOST_REQUIRE: chromium compose go java kafka maven mongodb mysql namespaces node postgresql redis zookeeper
