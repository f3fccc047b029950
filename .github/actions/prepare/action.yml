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
    # The runner's profile also confines /usr/sbin/mysqld in a privileged container, so that the
    # tests with systemd could not use their directories.
    - name: Unload the AppArmor profile of mysqld
      shell: bash
      run: |
        # Only a privileged container can mount this, and only those start servers.
        mount -t securityfs securityfs /mnt || exit 0
        if grep -qs '^/usr/sbin/mysqld ' /mnt/apparmor/profiles; then
          printf %s /usr/sbin/mysqld >/mnt/apparmor/.remove
        fi
        umount /mnt
