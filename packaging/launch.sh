#!/bin/sh
# xenon: starts the program on the Deno runtime that comes with it. XENON_HOME chooses its cache.
v8_flags=--max-old-space-size=96
# A small heap keeps an agent beside a database small. A command that ends at once is slower with it. To collect so
# little is less work than to wake other threads for it, and the best compiler keeps megabytes for code that waits.
agent_flags=--max-semi-space-size=1,--single-threaded-gc,--no-turbofan,--optimize-for-size,--heap-growing-percent=10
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
# Each program that is started here costs every command more than a millisecond.
case $self in
  /*) [ ! -L "$self" ] ;;
  *) false ;;
esac || self=$(readlink -f -- "$self")
[ -r "$self" ] || die "Cannot read its own file \"$0\""

# "Uid:", the real one, the effective one.
user=
[ -r /proc/self/status ] && while read -r key _ value _; do
  [ "$key" = Uid: ] && user=$value && break
done </proc/self/status
[ -n "$user" ] || user=$(id -u)
if [ "$user" = 0 ]; then
  usual_cache=/var/cache/xenon
else
  usual_cache=${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}/xenon
fi
cache=${XENON_HOME:-${CACHE_DIRECTORY:-$usual_cache}}
case $cache in /*) ;; *) cache=$PWD/$cache ;; esac

# The cache holds code, so only this account and root may be able to write there. If it cannot be created, it
# holds nothing.
is_private() {
  [ -e "$1" ] || (umask 022 && mkdir -p -- "$1") 2>/dev/null || [ -e "$1" ] || return 0
  case $(stat -L -c '%u %A' -- "$1") in
    "$user d"????-??-? | "0 d"????-??-?) ;;
    *) return 1 ;;
  esac
}
# With User=mysql in the unit, /var/cache/xenon belongs to that account, and root needs another directory.
is_private "$cache" || {
  cache=$usual_cache-$user
  is_private "$cache" ||
    die "Cannot use \"$cache\" as another account can write there: remove it, or set XENON_HOME"
}
for code in "$cache/code-$user" "$cache/agent-$user"; do
  [ ! -e "$code" ] || [ -O "$code" ] || rm -rf -- "$code"
done

export XENON_SELF="$self" DENO_DIR="$cache/code-$user"
export DENO_NO_UPDATE_CHECK=1 DENO_NO_PROMPT=1
unset RUST_BACKTRACE

@FIND@

case " $* " in
  *" agent "*)
    v8_flags=$v8_flags,$agent_flags
    # Compiled code is kept for one set of flags only.
    DENO_DIR=$cache/agent-$user
    # Whoever reads a program for the first time needs 30 MB for that, which an agent would keep for ever.
    "$runtime" cache $options "${program%/*}"/*.js >/dev/null 2>&1 || :
    ;;
  *)
    # Compiled code is kept whole, not only what runs while a file is loaded, which is a third of a command's
    # time. It has ended before faster code or a tidy memory would be worth their making.
    v8_flags=$v8_flags,--no-lazy,--no-sparkplug,--no-maglev,--no-turbofan,--regexp-interpret-all,--min-semi-space-size=8
    ;;
esac
exec "$runtime" run $options --cached-only --v8-flags=$v8_flags -A "$program" "$@"
# Whatever follows is not for the shell.
exit 126
