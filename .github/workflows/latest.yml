# The fixtures use private parts of pytest and Hypothesis, so a new release can break them without any commit here.
name: Latest dependencies

on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/tools
      - uses: actions/setup-python@v7
        with:
          python-version: "3.14"
      - name: Allow the network namespaces of real brokers
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run test-latest
        env:
          PYTHON: python3.14
          FENCEPOST_REQUIRE: chromium go java kafka maven namespaces postgresql redis zookeeper
