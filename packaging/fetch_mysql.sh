#!/bin/sh
# Finds or downloads a MySQL server for the tests and the demo, and prints the path of its mysqld.
#
# An installed server is preferred: $XENON_MYSQLD, then PATH, then /usr/sbin. Otherwise the
# packages of Debian unstable are unpacked (never installed) into .cache/mysql in
# this repository, or into $XENON_MYSQL_CACHE. They come from the archive that this machine already
# uses, are verified with its own Debian keyring, and run through their own loader, so neither root
# nor a matching libc is needed. Progress goes to stderr; the last line of stdout is the path.
#
# With --router, it unpacks MySQL Router and its server into a directory beside that one, for the
# benchmarks, and prints the path of mysqlrouter.
set -eu

repository=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)
cache=${XENON_MYSQL_CACHE:-$repository/.cache/mysql}
packages="mysql-server-core mysql-client-core"
clients="innochecksum mysql mysqladmin mysqlbinlog mysqldump"
lock_wait_seconds=1800

main() {
  if [ "${1:-}" = --router ]; then
    cache=$cache-router
    packages="$packages mysql-router"
    clients="$clients mysqlrouter"
    fill_cache
    print_and_exit "$cache/bin/mysqlrouter"
  fi
  if [ -n "${XENON_MYSQLD:-}" ]; then
    usable "$XENON_MYSQLD" ||
      fail "XENON_MYSQLD must be the mysqld of MySQL 8.0 or later:" \
        "current value is \"$XENON_MYSQLD\", which reports \"$(version_of "$XENON_MYSQLD")\""
    print_and_exit "$XENON_MYSQLD"
  fi
  installed=$(command -v mysqld || true)
  for candidate in "$installed" /usr/sbin/mysqld "$cache/bin/mysqld"; do
    if usable "$candidate"; then print_and_exit "$candidate"; fi
  done
  fill_cache
  print_and_exit "$cache/bin/mysqld"
}

fill_cache() {
  check_tools
  mkdir -p "$cache"
  cache=$(CDPATH='' cd -- "$cache" && pwd)
  take_lock
  # Another run may have finished while this one waited.
  if usable "$cache/bin/mysqld"; then return; fi
  download
  unpack
  publish
}

say() { printf 'fetch_mysql: %s\n' "$*" >&2; }

fail() {
  printf 'fetch_mysql: %s\n' "$*" >&2
  exit 1
}

print_and_exit() {
  case $1 in
  /*) printf '%s\n' "$1" ;;
  *) printf '%s\n' "$(CDPATH='' cd -- "$(dirname -- "$1")" && pwd)/$(basename -- "$1")" ;;
  esac
  exit 0
}

version_of() { LC_ALL=C timeout 20 "$1" --version 2>&1 | head -n 1 | cut -c 1-200 || true; }

# True for an executable whose version is 8.0 or later and that is not MariaDB.
usable() {
  [ -n "$1" ] && [ -x "$1" ] && [ ! -d "$1" ] || return 1
  text=$(version_of "$1")
  case $text in *MariaDB*) return 1 ;; esac
  major=$(printf '%s\n' "$text" | sed -n 's/.*Ver \([0-9][0-9]*\)\.[0-9].*/\1/p')
  [ -n "$major" ] && [ "$major" -ge 8 ]
}

check_tools() {
  for tool in apt-get apt-config dpkg dpkg-deb flock; do
    command -v "$tool" >/dev/null 2>&1 ||
      fail "Cannot download MySQL without $tool: install a MySQL server 8.0 or later" \
        "and set XENON_MYSQLD to its mysqld, or run this on a Debian machine"
  done
  # apt needs one of these to verify signatures.
  command -v gpgv >/dev/null 2>&1 || command -v sqv >/dev/null 2>&1 ||
    fail "Cannot verify MySQL without gpgv: install the package gpgv"
  architecture=$(dpkg --print-architecture)
  case $architecture in
  amd64 | arm64 | ppc64el | riscv64 | s390x) ;;
  *) fail "Cannot download MySQL for this CPU, for which Debian has no build: install MySQL 8.0 or" \
    "later and set XENON_MYSQLD (architecture: $architecture)" ;;
  esac
  keyring=
  for candidate in /usr/share/keyrings/debian-archive-keyring.pgp \
    /usr/share/keyrings/debian-archive-keyring.gpg; do
    [ -r "$candidate" ] && keyring=$candidate
  done
  [ -n "$keyring" ] || fail "Cannot verify Debian's archive because its keyring is missing:" \
    "install the package debian-archive-keyring, or set XENON_MYSQLD"
}

# Keeps concurrent runs from unpacking into the same directory. The lock is released if its holder dies.
take_lock() {
  exec 9>"$cache/lock" || fail "Cannot write to \"$cache\": choose another directory" \
    "with XENON_MYSQL_CACHE"
  if ! flock -n 9; then
    say "waiting for another run that is fetching MySQL"
    flock -w "$lock_wait_seconds" 9 || fail "Cannot get the lock \"$cache/lock\"" \
      "within $lock_wait_seconds s: another run still holds it"
  fi
}

# Downloads the packages and their dependencies into download/archives. The directory survives an
# interruption, so the next run resumes.
download() {
  work=$cache/download
  mkdir -p "$work/lists/partial" "$work/archives/partial" "$work/parts"
  : >"$work/status"
  write_apt_config
  archives=$(archive_addresses)
  [ -n "$archives" ] || fail "Cannot download MySQL because this machine's apt sources name no Debian" \
    "archive: add one, or install MySQL 8.0 or later and set XENON_MYSQLD"
  for archive in $archives; do
    printf 'deb [signed-by=%s] %s sid main\n' "$keyring" "$archive" >"$work/sources.list"
    say "reading the package index of Debian unstable"
    if run_apt update; then
      say "downloading MySQL and its libraries (about 70 MB)"
      # shellcheck disable=SC2086 # The list of packages is meant to be split.
      if run_apt install --yes --no-install-recommends --download-only $packages; then return; fi
    fi
  done
  tail -n 5 "$work/apt.log" >&2
  fail "Cannot download MySQL from the archive of this machine's apt sources: check the network," \
    "then run this again, or install MySQL 8.0 or later and set XENON_MYSQLD (log: $work/apt.log)"
}

# Keeps the machine's apt proxies and timeouts, but not its hooks. The Release file of an archive
# snapshot may have expired, so only its signature is checked.
write_apt_config() (
  # A proxy's address may hold a password.
  umask 077
  {
    apt-config dump 2>/dev/null | grep '^Acquire::' | grep -v '^Acquire::GzipIndexes' || true
    cat <<CONFIG
Dir::Etc::parts "$work/parts";
Dir::Etc::main "/dev/null";
Dir::Etc::sourcelist "$work/sources.list";
Dir::Etc::sourceparts "$work/parts";
Dir::Etc::preferences "/dev/null";
Dir::Etc::preferencesparts "$work/parts";
Dir::State::status "$work/status";
Dir::State::lists "$work/lists";
Dir::State::extended_states "$work/extended_states";
Dir::Cache "$work";
Dir::Cache::archives "$work/archives";
Dir::Log "$work";
Acquire::Check-Valid-Until "false";
Acquire::Languages "none";
Acquire::Retries "3";
APT::Sandbox::User "$(id -un)";
APT::Install-Suggests "false";
APT::Get::AllowUnauthenticated "false";
CONFIG
  } >"$work/apt.conf"
)

run_apt() { APT_CONFIG="$work/apt.conf" apt-get -qq "$@" >>"$work/apt.log" 2>&1 </dev/null; }

# The archive URLs from all of apt's source files, best guess first. This also works before the first
# "apt-get update", when apt has no indexes yet.
archive_addresses() {
  # As root, apt would otherwise write to /var/cache.
  set -- -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= -o Debug::NoLocking=true
  # shellcheck disable=SC2016 # apt-get fills the placeholder, not the shell.
  {
    apt-get "$@" indextargets --format '$(REPO_URI)' 'Created-By: Packages' 2>/dev/null
    apt-get "$@" update --print-uris 2>/dev/null | sed -n "s|^'\\(.*/\\)dists/.*|\\1|p"
  } |
    grep -E '^[a-z+]+:' | grep -Ev '^cdrom:|security' | awk '!seen[$0]++' | grep -E '/debian/?$' |
    head -n 3
}

unpack() {
  prefix=$cache/prefix.new
  rm -rf "$prefix"
  mkdir -p "$prefix"
  say "unpacking"
  for package in "$work"/archives/*.deb; do
    dpkg-deb --extract "$package" "$prefix" || fail "Cannot unpack \"$package\":" \
      "free some space on this disk (500 MB are needed), remove that file, run this again"
  done
  prune
}

# Keeps only what the server and clients need at run time. The rest is perl, manuals and tools.
prune() {
  for program in "$prefix"/usr/bin/*; do
    case " $clients " in
    *" $(basename "$program") "*) ;;
    *) rm -rf "$program" ;;
    esac
  done
  for directory in "$prefix"/usr/share/*; do
    case $directory in */mysql) ;; *) rm -rf "$directory" ;; esac
  done
  for directory in "$prefix"/*; do
    case $directory in */usr | */lib | */lib64) ;; *) rm -rf "$directory" ;; esac
  done
  find "$prefix/usr/lib" \( -name gconv -o -name 'perl*' -o -name systemd -o -name '*.a' \) \
    -prune -exec rm -rf {} +
}

# Each step is one rename. bin comes last, so bin/mysqld exists only if the installation is complete.
publish() {
  rm -rf "${cache:?}/bin" "$cache/bin.new" "$cache/prefix"
  mkdir -p "$cache/bin.new"
  loader=$(find "$prefix" -name 'ld-linux*.so.*' -o -name 'ld64.so.*' | head -n 1)
  [ -n "$loader" ] || fail "Cannot find the loader among the unpacked files: remove \"$cache\"" \
    "and run this again"
  server=$(cd "$prefix" && find usr -type f -path '*sbin/mysqld' | head -n 1)
  library_path=$(library_folders)
  write_server_wrapper >"$cache/bin.new/mysqld"
  for client in $clients; do write_client_wrapper "$client" >"$cache/bin.new/$client"; done
  chmod 755 "$cache"/bin.new/*
  mv "$prefix" "$cache/prefix"
  mv "$cache/bin.new" "$cache/bin"
  usable "$cache/bin/mysqld" || fail "Cannot run the unpacked server, which reports" \
    "\"$(version_of "$cache/bin/mysqld")\": remove \"$cache\" and run this again"
  rm -rf "$cache/download"
  say "ready: $(version_of "$cache/bin/mysqld")"
}

# The loader's library path: every directory under $prefix that has shared libraries.
library_folders() {
  # shellcheck disable=SC2016 # The wrapper script expands the variable.
  (cd "$prefix" && find . -name '*.so.*' -printf '%h\n' | sort -u | sed 's|^\./||') |
    sed 's|^|$prefix/|' | paste -s -d :
}

wrapper_head() {
  cat <<HEAD
#!/bin/sh
# Written by packaging/fetch_mysql.sh: runs the unpacked program through its own loader.
prefix=\$(dirname -- "\$(dirname -- "\$(readlink -f -- "\$0")")")/prefix
loader=\$prefix/${loader#"$prefix"/}
libraries=$library_path
export LC_ALL=C
HEAD
}

# mysqld requires --defaults-file first, and later options win. The fixed options therefore go right
# after it, where the caller's options can still override them.
write_server_wrapper() {
  wrapper_head
  cat <<WRAPPER
server=\$prefix/$server
first=
case \${1-} in
--defaults-file=* | --defaults-extra-file=* | --no-defaults | --print-defaults)
  first=\$1
  shift
  ;;
esac
exec "\$loader" --library-path "\$libraries" "\$server" \${first:+"\$first"} \\
  --basedir="\$prefix/usr" --plugin-dir="\$prefix/usr/lib/mysql/plugin" \\
  --lc-messages-dir="\$prefix/usr/share/mysql" "\$@"
WRAPPER
}

write_client_wrapper() {
  wrapper_head
  cat <<WRAPPER
exec "\$loader" --library-path "\$libraries" "\$prefix/usr/bin/$1" "\$@"
WRAPPER
}

main "$@"
