#!/bin/sh
# Creates a minimal Debian root file system for testing the package, and prints its path.
#
#     packaging/clean_root.sh bookworm
set -eu

release=$1
root=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)/.cache/roots/$release
if [ ! -d "$root" ]; then
  mkdir -p "$(dirname -- "$root")"
  rm -rf "$root.new"
  # Use the same archive as this machine.
  # shellcheck disable=SC2016 # apt-get fills the placeholder, not the shell.
  archive=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' | grep -E '/debian/?$' | head -n 1)
  mmdebstrap --variant=apt --include=systemd-sysv,dbus,iproute2,passwd,procps,logrotate \
    --aptopt='Acquire::Languages "none"' "$release" "$root.new" "$archive" >&2
  mv "$root.new" "$root"
fi
echo "$root"
