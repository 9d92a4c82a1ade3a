name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  test:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        script: ['test:nightly', 'test:long', mutants, faults]
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade tests build the previous release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/setup-go@v5
        if: matrix.script == 'test:nightly'
        with:
          go-version: stable
          cache: false
      - name: Build the go-redis driver of the client matrix
        if: matrix.script == 'test:nightly'
        working-directory: ${{ runner.temp }}
        run: |
          cp "$GITHUB_WORKSPACE/test/integration/client-matrix/driver.go" .
          go mod init driver
          go get github.com/redis/go-redis/v9@v9.17.2
          go build -o go-redis-driver driver.go
      - name: Let the tests that switch to another user reach the checkout
        run: chmod o+x "$HOME"
      - run: >-
          sudo env "PATH=$PATH" FAIL_ON_SKIP=1 "GO_REDIS_DRIVER=$RUNNER_TEMP/go-redis-driver"
          .ci/run npm run ${{ matrix.script }}
      - uses: ./.github/actions/upload-results
        if: failure() || cancelled()
        with:
          name: nightly-${{ strategy.job-index }}

  sanitizers:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
      - run: npm ci && scripts/platforms/sanitize.sh

  simulator:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        options:
          - --seeds 1000
          - --seeds 2000 --focus transactions
          - --seeds 2000 --focus swarm
          - --seeds 300 --focus latency
          - --seeds 500 --focus damage
          - --seeds 400 --focus search
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
      - run: npm ci
      - run: npm run sim -- ${{ matrix.options }} --from "$((GITHUB_RUN_NUMBER * 2000))"
      - uses: ./.github/actions/upload-results
        if: failure() || cancelled()
        with:
          name: simulator-${{ strategy.job-index }}
