# Builds and checks the package and the image. Only a pushed tag publishes the package; a manual run is a rehearsal.
# As in platforms.yml, a failure on arm64 is reported but does not block the release.
name: Release

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # Every tier, including those of ci.yml and platforms.yml.
  test:
    uses: ./.github/workflows/nightly.yml

  pack:
    needs: test
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
      - name: Check that the tag names the package's version
        if: github.ref_type == 'tag'
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - name: Name this repository in the package, as npm's trusted publishing requires
        run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: npm ci && npm run build -- --if-stale --require-patch
      - uses: actions/download-artifact@v4
        with:
          pattern: leveldb-*
          merge-multiple: true
          path: tested
      - name: Pack the LevelDB binaries that passed the engine's tests, and no others
        run: |
          rm dist/classic-level/*.node
          cp tested/*.node dist/classic-level
          npm pack --ignore-scripts # The scripts would rebuild dist/.
          for binary in linux-{x64,arm64}-{glibc,musl}.node; do
            if [[ $binary = *arm64* && ! -e tested/$binary ]]; then
              echo "::warning::$binary did not pass, so that system will use the stock LevelDB."
              continue
            fi
            tar -xzOf rkv-*.tgz "package/dist/classic-level/$binary" | cmp - "tested/$binary"
          done
      - uses: actions/upload-artifact@v4
        with:
          name: package
          path: rkv-*.tgz

  install:
    needs: pack
    runs-on: ${{ matrix.os }}
    continue-on-error: ${{ matrix.os == 'ubuntu-24.04-arm' }}
    strategy:
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
      - uses: actions/download-artifact@v4
        with:
          name: package
      - run: npm ci && npm run check tarball -- --package rkv-*.tgz
      - uses: ./.github/actions/upload-results
        if: failure() || cancelled()
        with:
          name: tarball-${{ matrix.os }}

  image:
    runs-on: ${{ matrix.arch == 'arm64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    continue-on-error: ${{ matrix.arch == 'arm64' }}
    timeout-minutes: 30
    strategy:
      matrix:
        arch: [amd64, arm64]
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
      - run: docker build --tag "rkv:$ARCH" .
      - name: Write and read a key
        run: |
          docker run --detach --name rkv "rkv:$ARCH" serve --insecure-listen --advertise-host localhost
          timeout 120 sh -c 'until docker exec rkv rkv set greeting hello; do sleep 1; done'
          test "$(docker exec rkv rkv get greeting)" = hello
      - name: Run the engine's tests on the image's LevelDB
        run: |
          npm ci
          rm -r dist/classic-level
          docker cp rkv:/opt/rkv/dist/classic-level dist/
          npx vitest run test/storage/engine
      - run: docker save --output "$ARCH.tar" "rkv:$ARCH"
      - uses: actions/upload-artifact@v4
        with:
          name: image-${{ matrix.arch }}
          path: ${{ matrix.arch }}.tar

  publish:
    if: github.event_name == 'push' && github.ref_type == 'tag'
    needs: [test, install, image]
    runs-on: ubuntu-latest
    permissions:
      contents: write
      id-token: write # For npm's trusted publishing, which needs no stored token.
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
      - uses: actions/download-artifact@v4
        with:
          name: package
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
          NPM_NAME: ${{ vars.NPM_PACKAGE_NAME }}
          NPM_TAG: ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}
        run: |
          notes=''
          if [ -n "$NPM_NAME" ]; then
            scripts/release/rename-package.sh ./rkv-*.tgz "$NPM_NAME" npm.tgz
            npm publish ./npm.tgz --access public --tag "$NPM_TAG"
            notes="Install with \`npm install rkv@npm:$NPM_NAME@${GITHUB_REF_NAME#v}\`."
          else
            echo '::warning::Not published to npm, because the variable NPM_PACKAGE_NAME is not set.'
          fi
          gh release create "$GITHUB_REF_NAME" ./rkv-*.tgz --notes "$notes" --generate-notes --prerelease="$PRERELEASE"
