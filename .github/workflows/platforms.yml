# The systems of docs/guide/install.md#platforms. The release takes its LevelDB binaries from here.
# Systems on which rkv has never run natively have `continue-on-error`, so their failures are
# reported but block no release. Remove it for a system once its job passes.
name: Platforms

on:
  pull_request:
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  linux:
    runs-on: ${{ matrix.arch == 'arm64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    continue-on-error: ${{ matrix.arch == 'arm64' }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        arch: [x64, arm64]
        libc: [glibc, musl]
        # A binary may not load on a C library older than the one it was built with.
        include:
          - libc: glibc
            image: buildpack-deps:bullseye # glibc 2.31. It gets the runner's Node.js.
          - libc: musl
            image: node:26-alpine # preadv2 needs musl 1.2.5
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # JavaScript actions cannot run in an Alpine job container on arm64.
      # /tmp is a volume, because the page cache test would skip on overlayfs.
      - run: >-
          docker run --detach --init --name test --env CI --volume /tmp
          --volume "$PWD:/src" --workdir /src ${{ matrix.image }} sleep 3600
      - if: matrix.libc == 'glibc'
        uses: actions/setup-node@v4
        with:
          node-version: '26'
      - if: matrix.libc == 'glibc'
        run: docker cp "$(dirname "$(command -v node)")/../." test:/usr/local
      - if: matrix.libc == 'musl'
        run: docker exec test apk add g++ patch util-linux-misc
      - run: docker exec test npm ci
      - run: docker exec test npm run build -- --if-stale --require-patch
      - run: docker exec test npx vitest run test/storage/engine
      - run: docker exec test npm run check quick-start
      - uses: actions/upload-artifact@v4
        with:
          name: leveldb-${{ matrix.arch }}-${{ matrix.libc }}
          path: dist/classic-level/linux-${{ matrix.arch }}-${{ matrix.libc }}.node
          if-no-files-found: error
      - uses: ./.github/actions/upload-results
        if: failure() || cancelled()
        with:
          name: linux-${{ matrix.arch }}-${{ matrix.libc }}

  checkout:
    runs-on: ${{ matrix.os }}
    continue-on-error: true
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
      # With these limits, a step that hangs fails before the whole job is canceled.
      - run: npm ci
        timeout-minutes: 10
      - run: npm run check quick-start
        timeout-minutes: 10
      - run: npm test
        timeout-minutes: 20
      - uses: ./.github/actions/upload-results
        if: failure() || cancelled()
        with:
          name: ${{ matrix.os }}
