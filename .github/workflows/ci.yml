name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: Python ${{ matrix.python }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        python: ["3.14", "3.15"]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/tools
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ matrix.python }}
          cache: pip
          cache-dependency-path: requirements/*.txt
      - name: Keep the jars of Kafka and ZooKeeper
        uses: actions/cache@v4
        with:
          path: ~/.cache/fencepost
          key: jars-${{ hashFiles('.ci/fetch-zookeeper', 'harness/java/**', 'harness/cli/commands/real/kafka.py') }}
      - name: Allow the network namespaces of real brokers
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run
        env:
          PYTHON: python${{ matrix.python }}
          FENCEPOST_REQUIRE: chromium go java kafka maven namespaces postgresql redis zookeeper
