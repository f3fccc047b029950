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
    # The runner's profile also confines /usr/sbin/mysqld in a privileged container. The test hosts
    # cannot see it, so it gets the manual's rule here, and one for the tests' other data directories.
    - name: Extend the AppArmor profile of mysqld
      shell: bash
      run: |
        # Only the jobs that start servers have this volume.
        profiles=/runner/apparmor.d
        [ -f $profiles/usr.sbin.mysqld ] || exit 0
        printf '\n%s\n' '/**/.xenon-*/ r, /**/.xenon-*/** rwk,' '/srv/** rwk,' >>$profiles/local/usr.sbin.mysqld
        # Installing the package would load its own profiles.
        cd "$(mktemp -d)"
        apt-get download apparmor
        dpkg-deb --extract apparmor_*.deb .
        mount -t securityfs securityfs /sys/kernel/security
        usr/sbin/apparmor_parser -r --skip-cache --base $profiles $profiles/usr.sbin.mysqld
        umount /sys/kernel/security
