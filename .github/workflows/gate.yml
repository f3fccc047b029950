# The tests need Debian, namespaces, loop devices, and the commits of earlier releases.
name: Gate
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  gate:
    strategy:
      fail-fast: false
      matrix:
        target: [test, test-integration]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: node:22-trixie
      options: --privileged --init --volume /dev:/dev --volume /tmp
      volumes: ["/etc/apparmor.d:/runner/apparmor.d"]
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: make ${{ matrix.target }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: ${{ matrix.target }}
          path: .cache/test-results
          include-hidden-files: true
          overwrite: true
