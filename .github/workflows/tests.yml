name: Tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 18 * * *" # 01:17 in Vietnam
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  tests:
    name: ${{ matrix.suite }} ${{ matrix.shard }}/3, Python ${{ matrix.python }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.suite == 'slow' && 90 || 30 }}
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.15"]
        shard: [1, 2, 3]
        # The slow tests run at night, and on request.
        suite: ${{ fromJSON(contains(fromJSON('["push", "pull_request"]'), github.event_name) && '["regular"]' || '["regular", "slow"]') }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # some tests run the programs of earlier releases
          persist-credentials: false
      - uses: actions/setup-python@v6
        id: python
        with:
          python-version: ${{ matrix.python }}
      - uses: actions/setup-go@v6
        with:
          go-version-file: examples/verifiers/go/go.mod
          cache: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - name: Run the tests
        env:
          PYTHON: ${{ steps.python.outputs.python-path }}
          SHARD: ${{ matrix.shard }}/3
          SUITE: ${{ matrix.suite == 'slow' && '--slow' || '' }}
        # Some tests mount disks and change accounts, so they need root.
        run: |
          sudo env -i HOME=~root LANG=C.UTF-8 "PATH=$PATH" "PYTHON=$PYTHON" .ci/run ${SUITE:+"$SUITE"} "$SHARD"
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.suite }}-${{ matrix.shard }}-${{ matrix.python }}
          path: var/log
