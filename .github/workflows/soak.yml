# The long tests, each night.
name: Soak

on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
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
      - name: Allow the network namespaces of real brokers
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run soak
        env:
          PYTHON: python3.14
          # A fresh checkout has no log of earlier seeds, so each run of the workflow gets its own million.
          SOAK_SEED: ${{ github.run_number }}000000
          FENCEPOST_REQUIRE: chromium go java kafka maven mysql namespaces postgresql redis zookeeper
      - name: Keep the failing runs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: store
          path: store
