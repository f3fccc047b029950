# Functions shared by the recipes for [publish] command. See docs/cloud.md.
# shellcheck shell=bash
set -euo pipefail
shopt -s inherit_errexit

# The agent shows the last line of output in its status.
fail() {
  printf '%s\n' "$*" >&2
  exit 1
}

# read_options 'NAME NAME? ...' ARGUMENT...: stores each "--NAME VALUE" in ${option[NAME]}. Names with a
# question mark are optional.
declare -A option=()
read_options() {
  local names name usage
  read -ra names <<<"$1"
  usage="expected$(printf ' --%s' "${names[@]%\?}")"
  shift
  for name in "${names[@]}"; do option[${name%\?}]=; done
  while (($# > 0)); do
    [[ $1 == --?* && -n ${option[${1#--}]+known} ]] || fail "Unknown option $1: $usage"
    [[ ${2:-} == [!-]* ]] || fail "Option $1 needs a value"
    option[${1#--}]=$2
    shift 2
  done
  for name in "${names[@]}"; do
    [[ $name == *\? || -n ${option[$name]} ]] || fail "Option --$name is missing: $usage"
  done
}

require_program() {
  command -v "$1" >/dev/null || fail "Cannot find $1 in the agent's PATH: install $2"
}

# converge WANTED: runs the recipe's "change" unless its "current" prints WANTED, and verifies the result.
# A repeated run therefore only reads. "change" gets the current value as its argument.
converge() {
  local found
  found=$(current)
  [[ $found != "$1" ]] || return 0
  change "$found" >/dev/null
  found=$(current)
  [[ $found == "$1" ]] || fail "The address still points to ${found:-nothing} instead of $1"
}
