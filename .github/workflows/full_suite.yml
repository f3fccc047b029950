name: Full suite
on: workflow_call
permissions:
  contents: read
jobs:
  shard:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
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
      - run: make test-all LANES=2 SHARD=${{ matrix.shard }}/${{ strategy.job-total }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: results-${{ matrix.shard }}
          path: .cache/test-results
          include-hidden-files: true
          overwrite: true
