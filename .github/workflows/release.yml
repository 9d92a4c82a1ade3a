# Builds and checks the package. Only a pushed tag publishes it; a manual run is a rehearsal.
name: Release

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # Every tier, including those of ci.yml.
  test:
    uses: ./.github/workflows/nightly.yml

  pack:
    runs-on: ubuntu-latest
    # The patched LevelDB may not load on a glibc older than the one it was built with, here 2.31.
    container: buildpack-deps:bullseye
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '20.19'
      - name: Check that the tag names the package's version
        if: github.ref_type == 'tag'
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - name: Name this repository in the package, as npm's trusted publishing requires
        run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: npm ci && npm run build -- --if-stale --require-patch && npm pack
      - uses: actions/upload-artifact@v4
        with:
          name: package
          path: rkv-*.tgz

  install:
    needs: pack
    runs-on: ubuntu-latest
    strategy:
      matrix:
        node: ['20.19', '22', '24', '26']
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: ${{ matrix.node }}
      - uses: actions/download-artifact@v4
        with:
          name: package
      - run: npm ci && npm run check:tarball -- --package rkv-*.tgz
      - uses: ./.github/actions/upload-results
        if: failure() || cancelled()
        with:
          name: tarball-${{ matrix.node }}

  publish:
    if: github.event_name == 'push' && github.ref_type == 'tag'
    needs: [test, install]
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
          node-version: '24'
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
