#!/bin/sh
# Downloads an older MySQL series for the tests, and prints the path of its mysqld:
#
#     packaging/fetch_series.sh 8.0
#
# $XENON_MYSQLD_8_0 (_8_4, _5_7) selects an installed server. Otherwise micromamba unpacks the latest release
# of the series from conda-forge into .cache/mysql-8.0 in this repository. Nothing is installed elsewhere.
set -eu

series=${1-}
repository=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)
directory=$repository/.cache/mysql-$series
program=$directory/bin/mysqld
lock_wait_seconds=600

main() {
  case $series in
  5.7) packages="mysql=5.7" ;;
  8.0 | 8.4) packages="mysql-server=$series mysql-client=$series" ;;
  *) fail "Unknown MySQL series \"$series\": expected 5.7, 8.0 or 8.4" ;;
  esac
  variable=XENON_MYSQLD_$(printf '%s' "$series" | tr . _)
  named=$(printenv "$variable" || true)
  if [ -n "$named" ]; then
    is_series "$named" || fail "$variable must be the mysqld of MySQL $series:" \
      "current value is \"$named\", which reports \"$(version_of "$named")\""
    print_and_exit "$named"
  fi
  if is_series "$program"; then print_and_exit "$program"; fi
  command -v micromamba >/dev/null 2>&1 ||
    fail "Cannot download MySQL $series without micromamba (Debian has no package). Install micromamba" \
      "and repeat, or run: $variable=/path/to/mysqld make test-integration"
  mkdir -p "$repository/.cache"
  # Another run may be unpacking it. The lock is released if its holder dies.
  exec 9>"$directory.lock"
  flock -w "$lock_wait_seconds" 9 || fail "Cannot get the lock \"$directory.lock\" within" \
    "$lock_wait_seconds s: another run still holds it"
  if is_series "$program"; then print_and_exit "$program"; fi
  unpack
  print_and_exit "$program"
}

fail() {
  printf 'fetch_series: %s\n' "$*" >&2
  exit 1
}

print_and_exit() {
  printf '%s\n' "$1"
  exit 0
}

version_of() { LC_ALL=C timeout 20 "$1" --version 2>&1 | head -n 1 | cut -c 1-200 || true; }

is_series() {
  [ -x "$1" ] && [ ! -d "$1" ] || return 1
  case $(version_of "$1") in
  *MariaDB*) return 1 ;;
  *"Ver $series."*) return 0 ;;
  *) return 1 ;;
  esac
}

# Starts over if an earlier run left the directory incomplete.
unpack() {
  rm -rf "$directory"
  # shellcheck disable=SC2086 # The list of packages is meant to be split.
  micromamba create --yes --quiet --root-prefix "$directory.packages" --prefix "$directory" \
    --override-channels --channel conda-forge $packages >"$directory.log" 2>&1 </dev/null ||
    fail "Cannot download MySQL $series: $(tail -n 1 "$directory.log") (log: $directory.log)"
  rm -rf "$directory.packages" "$directory.log" "$directory"/bin/*embedded* "$directory"/lib/*.a
  mkdir -p "$directory/libexec"
  mv "$program" "$directory/libexec/mysqld"
  write_wrapper >"$program"
  chmod 755 "$program"
  is_series "$program" || fail "Cannot run the unpacked server, which reports" \
    "\"$(version_of "$program")\": remove \"$directory\" and run this again"
}

# That build of 5.7 looks for plugins and messages in the wrong place. --defaults-file must come first.
write_wrapper() {
  cat <<WRAPPER
#!/bin/sh
# Written by packaging/fetch_series.sh.
first=
case \${1-} in --defaults-file=* | --no-defaults)
  first=\$1
  shift
  ;;
esac
exec "$directory/libexec/mysqld" \${first:+"\$first"} --plugin-dir="$directory/lib/plugin" \\
  --lc-messages-dir="$directory/share/mysql" "\$@"
WRAPPER
}

main
