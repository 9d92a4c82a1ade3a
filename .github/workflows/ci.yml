name: CI

on:
  push:
    branches: [main]
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
      - uses: mamba-org/setup-micromamba@v2 # For test tools from conda-forge.
      # Root is needed to install packages and to mount the file systems of the full-disk tests.
      - run: sudo env "PATH=$PATH" .ci/run
      - uses: ./.github/actions/upload-results
        if: failure() || cancelled()
        with:
          name: ci

  platforms:
    uses: ./.github/workflows/platforms.yml
