#!/bin/sh
# Creates a minimal Debian root file system for testing the package, and prints its path.
# Further packages are installed too, and their files stay in apt's cache for a reinstallation.
#
#     packaging/clean_root.sh bookworm
#     packaging/clean_root.sh unstable mysql-server,python3
set -eu

release=$1
packages=${2:-}
root=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)/.cache/roots/$release${packages:+-$(echo "$packages" | tr , -)}
mkdir -p "$(dirname -- "$root")"
exec 9>"$root.lock"
flock 9
if [ ! -d "$root" ]; then
  rm -rf "$root.new"
  # Use the same archive as this machine.
  # shellcheck disable=SC2016 # apt-get fills the placeholder, not the shell.
  archive=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' | grep -E '/debian/?$' | head -n 1)
  mmdebstrap --variant=apt --include=systemd-sysv,dbus,iproute2,mount,passwd,procps,logrotate \
    ${packages:+"--include=$packages" --skip=cleanup/apt} \
    --aptopt='Acquire::Languages "none"' --aptopt='Acquire::Check-Valid-Until "false"' \
    "$release" "$root.new" "$archive" >&2
  mv "$root.new" "$root"
fi
echo "$root"
