#!/bin/sh
# Launcher for an npm installation: runs xenon's sources with the Deno that npm installed.
# XENON_HOME selects the cache directory.
set -eu

die() {
  echo "xenon: $*" >&2
  exit 126
}

self=$(readlink -f -- "$0")
sources=$(dirname -- "$(dirname -- "$self")")
# npm installs dependencies either inside the package or beside it.
libraries=$sources/node_modules
[ -d "$libraries/@deno" ] || libraries=$(dirname -- "$sources")
runtime=
for one in "$libraries"/@deno/linux-*/deno; do
  if [ -x "$one" ]; then runtime=$one; fi
done
[ -n "$runtime" ] || die "Cannot find Deno, which npm skips with --omit=optional: reinstall xenon without that flag"

if [ "$(id -u)" = 0 ]; then usual=/var/cache/xenon; else usual=${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}/xenon; fi
cache=${XENON_HOME:-${CACHE_DIRECTORY:-$usual}}
case $cache in /*) ;; *) cache=$PWD/$cache ;; esac

# As in launch.sh: the cache holds code, so only this user and root may have write access.
is_private() {
  [ -e "$1" ] || (umask 022 && mkdir -p -- "$1") 2>/dev/null || [ -e "$1" ] || return 0
  case $(stat -L -c '%u %A' -- "$1") in
    "$(id -u) d"????-??-? | "0 d"????-??-?) ;;
    *) return 1 ;;
  esac
}
is_private "$cache" || {
  cache=$usual-$(id -u)
  [ -z "${XENON_HOME:-}" ] ||
    echo "xenon: Using \"$cache\" instead of XENON_HOME, because \"$XENON_HOME\" is not" \
      "a directory that only this user or root can write to" >&2
  is_private "$cache" ||
    die "Cannot use \"$cache\" because another user can write to it: remove it, or set XENON_HOME to another directory"
}

# Deno does not run TypeScript under node_modules, so it reads the sources through symlinks in the cache.
place=$cache/npm-$(printf '%s %s' "$sources" "$libraries" | sha256sum | cut -c 1-16)
if [ ! -e "$place/main.ts" ] || [ ! -e "$place/packaging" ]; then
  (umask 022 && mkdir -p "$place") 2>/dev/null ||
    die "Cannot create \"$place\": set XENON_HOME to a writable directory"
  ln -sfn "$libraries" "$place/node_modules"
  # main.ts comes last, because its presence marks the links as complete.
  for one in agent backup cmd lib mysql packaging procedures raft sandbox ui \
    config.example.toml deno.json package.json main.ts; do
    ln -sfn "$sources/$one" "$place/$one"
  done
fi

DENO_DIR=$cache/code-$(id -u)
export XENON_SELF="$self" DENO_DIR DENO_NO_UPDATE_CHECK=1 DENO_NO_PROMPT=1
unset RUST_BACKTRACE
# The signal would end the runtime before the program can ignore it.
trap '' USR1
case " $* " in
  *" agent "* | " -c"*)
    # As in launch.sh: `pidof xenon` should find the agent.
    if ln -sf -- "$runtime" "$place/xenon" 2>/dev/null; then runtime=$place/xenon; fi
    ;;
esac
exec "$runtime" run --quiet --config "$place/deno.json" --node-modules-dir=manual --no-lock --cached-only \
  --v8-flags=--max-old-space-size=96,--min-semi-space-size=4,--max-semi-space-size=4,--single-threaded-gc \
  -A "$place/main.ts" "$@"
