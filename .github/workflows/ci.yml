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

# Together, these jobs run what .ci/run does.
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm run check

  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    env:
      ZONEWRIGHT_CACHE: /opt/zonewright-cache
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
          cache: npm
      - uses: actions/setup-go@v5
        with:
          go-version-file: toolchain/go/sandbox/go.mod
          cache: false
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - run: npm ci
      - run: sudo install -d -o "$USER" "$ZONEWRIGHT_CACHE"
      # A tool's folder is named after its version and sources, so an older cache is safe to start from.
      - uses: actions/cache@v4
        with:
          path: ${{ env.ZONEWRIGHT_CACHE }}/tools
          key: tools-${{ matrix.shard }}-${{ hashFiles('toolchain/**') }}
          restore-keys: tools-${{ matrix.shard }}-
      # As root, so that the tests on sandbox machines run too.
      - run: sudo --preserve-env=CI,ZONEWRIGHT_CACHE env "PATH=$PATH" npm test -- --all --shard ${{ matrix.shard }}/4
      # The cache is saved without root.
      - run: sudo chown -R "$USER" "$ZONEWRIGHT_CACHE"
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: test-results-${{ matrix.shard }}
          path: test-results
