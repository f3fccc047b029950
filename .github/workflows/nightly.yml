name: Nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  suite:
    uses: ./.github/workflows/full_suite.yml
  compiled:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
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
      - run: make test-compiled
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: compiled
          path: .cache/test-results
          include-hidden-files: true
          overwrite: true
  xtrabackup:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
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
      - run: make ci-xtrabackup test-xtrabackup
        env:
          XTRABACKUP_DEB_URL: ${{ vars.XTRABACKUP_DEB_URL }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: xtrabackup
          path: .cache/test-results
          include-hidden-files: true
          overwrite: true
