name: Release
on:
  push:
    tags: ["v*"]
env:
  RELEASE_TAG: ${{ github.ref_name }}
permissions:
  contents: read
jobs:
  suite:
    uses: ./.github/workflows/full_suite.yml
  build:
    needs: suite
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container:
      image: node:22-trixie
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - uses: actions/download-artifact@v4
        with:
          pattern: results-*
          merge-multiple: true
          path: .cache/test-results
      - run: make release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: dist/release
  draft:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: dist/release
      - run: make ci-draft-release
        env:
          GH_TOKEN: ${{ github.token }}
