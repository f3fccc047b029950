# shellcheck shell=sh disable=SC2034 # A part of launch.sh, which uses the variables.
program=/usr/lib/xenon/xenon.js
runtime=/usr/lib/xenon/deno
