#!/bin/sh
# Runs xenon on the Deno runtime that ships with it. XENON_HOME selects the cache directory.
# With V8's default heap sizing, an agent grows to about 190 MB. A smaller young generation is collected
# several times a second, and waking helper threads costs more than such a collection.
v8_flags=--max-old-space-size=96,--min-semi-space-size=4,--max-semi-space-size=4,--single-threaded-gc
options="--quiet --no-config --no-lock --no-remote --no-npm"

die() {
  echo "xenon: $*" >&2
  exit 126
}

case $0 in
  */*) self=$0 ;;
  # Started as `sh xenon` or through PATH.
  *) if [ -f "$0" ]; then self=./$0; else self=$(command -v -- "$0"); fi ;;
esac
self=$(readlink -f -- "$self")
[ -r "$self" ] || die "Cannot read the executable \"$0\""

user=$(id -u)
if [ "$user" = 0 ]; then
  default_cache=/var/cache/xenon
else
  default_cache=${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}/xenon
fi
cache=${XENON_HOME:-${CACHE_DIRECTORY:-$default_cache}}
case $cache in /*) ;; *) cache=$PWD/$cache ;; esac

# The cache holds code, so only this user and root may have write access. A directory that cannot be created
# holds nothing and is safe.
is_private() {
  [ -e "$1" ] || (umask 022 && mkdir -p -- "$1") 2>/dev/null || [ -e "$1" ] || return 0
  case $(stat -L -c '%u %A' -- "$1") in
    "$user d"????-??-? | "0 d"????-??-?) ;;
    *) return 1 ;;
  esac
}
# With User=mysql in the unit, /var/cache/xenon belongs to that user, and root needs another directory.
is_private "$cache" || {
  cache=$default_cache-$user
  [ -z "${XENON_HOME:-}" ] ||
    echo "xenon: Using \"$cache\" instead of XENON_HOME, because \"$XENON_HOME\" is not" \
      "a directory that only this user or root can write to" >&2
  is_private "$cache" ||
    die "Cannot use \"$cache\" because another user can write to it: remove it, or set XENON_HOME to another directory"
}

export XENON_SELF="$self" DENO_DIR="$cache/code-$user"
export DENO_NO_UPDATE_CHECK=1 DENO_NO_PROMPT=1
unset RUST_BACKTRACE
# The signal would end the runtime before the program can ignore it.
trap '' USR1
[ ! -e "$DENO_DIR" ] || [ -O "$DENO_DIR" ] || rm -rf -- "$DENO_DIR"

@FIND@

# shellcheck disable=SC2086,SC2154 # The options are meant to be split; the build inserts both paths above.
case " $* " in
  *" agent "* | " -c"*)
    # A leader must restart within seconds on a busy host too; see agent/host/priority.ts.
    renice -10 -p $$ >/dev/null 2>&1 || :
    {
      read -r _ _ _ _ _ session _ </proc/$$/stat && [ "$session" = $$ ] && echo -10 >/proc/$$/autogroup
    } 2>/dev/null || :
    # Deno's first analysis of a program takes 30 MB, which a long-running agent would never release.
    "$runtime" cache $options "$program" >/dev/null 2>&1 || :
    # A process is named after the path that started it, and `pidof xenon` should find the agent.
    link=$DENO_DIR/${runtime##*/}/xenon
    if { mkdir -p -- "${link%/*}" && ln -sf -- "$runtime" "$link"; } 2>/dev/null; then runtime=$link; fi
    ;;
esac
# shellcheck disable=SC2086
exec "$runtime" run $options --cached-only --v8-flags=$v8_flags -A "$program" "$@"
# Binary data may follow.
exit 126
