# The tests of .ci/run, spread over parallel jobs.
name: Pull request

on: pull_request

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        command:
          - npm run check && npm test
          - npx vitest run --project slow --project simulation --tags-filter='!nightly'
          - npx vitest run --project seeds --tags-filter='!nightly'
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
      - run: npm ci
      - run: ${{ matrix.command }}
      - uses: ./.github/actions/upload-results
        if: failure() || cancelled()
        with:
          name: test-${{ strategy.job-index }}

  integration:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
      - uses: mamba-org/setup-micromamba@v2
      - run: >-
          sudo env "PATH=$PATH" .ci/run npx vitest run --project integration --project load
          --tags-filter='!nightly' --shard ${{ matrix.shard }}/${{ strategy.job-total }}
      - uses: ./.github/actions/upload-results
        if: failure() || cancelled()
        with:
          name: integration-${{ matrix.shard }}
