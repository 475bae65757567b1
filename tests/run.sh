#!/bin/sh
# sh tests/run.sh TARGET: the tests of a Make target (tests/targets.py), first those off the lab, then those on it.
# Side by side the two parts would starve each other, and hosts that answer late fail tests.
# The result files go to $RESULTS if it is set. The exit code is not 0 if any part failed.
set -u
target=$1
export RUNBOOK_EXAMPLES="${RUNBOOK_EXAMPLES:-ci}"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
export RESULTS="${RESULTS:-$dir}"
failed=

part() {
  name=$1
  shift
  began=$(date +%s)
  "$@" || failed="$failed $name"
  echo "make $target: $name took $(($(date +%s) - began)) s"
}

# Each session of pytest has a directory of its own: pytest tidies up the usual one, also under another session.
session() {
  pytest -q --target "$target" --basetemp "$dir/$name" --junitxml "$RESULTS/$target-$name.xml" --durations 10 "$@" tests
}

case $target in
  test)
    part lint make --no-print-directory lint
    part fast session -n 2 --dist worksteal -m "not lab"
    ;;
  test-more)
    python -m tests.slices
    part shellcheck make --no-print-directory shellcheck
    part real make --no-print-directory test-real
    part slow session -n 4 --dist worksteal -m "not lab"
    ;;
  test-slice)
    part slow session -n 2 --dist worksteal -m "not lab"
    ;;
esac
# By default, the files with one long story would start last, and leave a core idle.
part lab session -n 4 --dist loadfile --no-loadscope-reorder -m lab
[ "$target" = test ] || python -m tests.slices

[ "$(id -u)" = 0 ] && [ "$(uname)" = Linux ] ||
  echo "make $target: the tests on the lab were left out, because it needs root on Linux"
[ -z "$failed" ] || echo "make $target: failed:$failed"
python -m tests.total "$RESULTS" && [ -z "$failed" ]
