name: Prepare
description: Prepares a Debian container for the tests.
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - run: make ci-container
      shell: bash
