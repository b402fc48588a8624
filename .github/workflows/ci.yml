name: CI

on:
  push: { branches: [main] }
  pull_request:

permissions:
  contents: read

jobs:
  # Each supported Node.js, and an early result for a pull request.
  # `test` repeats these steps, because its summary checks that every file has run.
  quick:
    runs-on: ubuntu-latest
    timeout-minutes: 35
    strategy:
      fail-fast: false
      matrix:
        node: ["20.19", "22", "24", "26"]
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: "${{ matrix.node }}", cache: npm }
      - run: npm test
      - run: npm run check
        if: ${{ !cancelled() && matrix.node == '24' }}
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: "24", cache: npm }
      # `npm test`, the static checks, then the remaining tiers: see test/README.md.
      - run: .ci/run
        # Installs the system packages with sudo, and fails instead of skipping the tests that need them.
        env: { QUORATE_REQUIRE_ALL: "true" }
  # The image that `ZooKeeperEnsemble` and `quorate ensemble up` run by default.
  default-image:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: "24", cache: npm }
      - run: npm run test:cluster -- --project integration --project faults
        env: { ZK_IMAGE: "zookeeper:3.9", QUORATE_ENSEMBLE: docker }
  platforms:
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: "24", cache: npm }
      - run: npm test
      - run: npm run test:smoke
        if: ${{ !cancelled() }}
  # Informational: a CPU regression against the last release fails only this job.
  speed:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    continue-on-error: true
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: actions/setup-node@v5
        with: { node-version: "24", cache: npm }
      - run: npm ci
      - run: npm run bench:check
