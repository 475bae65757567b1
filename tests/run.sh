#!/bin/sh
# sh tests/run.sh TARGET: the tests of a Make target (tests/support/targets.py).
# The result files go to $RESULTS if it is set. The exit code is not 0 if any part failed.
set -u
target=$1
dir=$(mktemp -d) || exit
trap 'wait; rm -rf "$dir"' EXIT
trap 'touch "$dir/interrupted"; exit 130' INT
export RESULTS="${RESULTS:-$dir}"
parts=

part() {
  name=$1
  shift
  [ ! -e "$dir/interrupted" ] || return
  began=$(date +%s)
  "$@" && touch "$dir/$name.passed"
  echo "make $target: $name took $(($(date +%s) - began)) s"
}

# Each session of pytest has a directory of its own: pytest tidies up the usual one, also under another session.
session() {
  pytest -q --target "$target" --basetemp "$dir/$name" --junitxml "$RESULTS/$target-$name.xml" "$@"
}

# Every worker collects all files that it is given. So one process finds the files with slow tests, and compiles them.
slow_tests() {
  pytest -qq --target "$target" -m "not lab" --collect-only --write-files="$dir/files" tests > "$dir/collection.log" ||
    { cat "$dir/collection.log"; return 1; }
  session -n 3 --dist worksteal --durations 25 -m "not lab" --only-files="$dir/files" tests
}

case $target in
  test)
    parts="restore lint fast"
    echo "make test: lint, types and a real restore run beside the fast tests, and report after them"
    part restore session -m demo tests/integration/demo/test_story.py > "$dir/restore.log" 2>&1 &
    part lint make --no-print-directory lint-code > "$dir/lint.log" 2>&1 &
    part fast session -n 2 --dist worksteal tests/unit
    wait
    cat "$dir/lint.log" "$dir/restore.log"
    ;;
  tutorial)
    parts=tutorial
    target="test"
    part tutorial session -m demo tests/integration/demo/test_tutorial.py
    ;;
  test-more)
    parts="shellcheck real tutorial slow lab"
    export RUNBOOK_EXAMPLES="${RUNBOOK_EXAMPLES:-ci}"
    echo "make test-more: shellcheck, the real cluster and the tutorial run beside the slow tests, and report after them"
    # The real cluster and the tutorial spend much of their time waiting.
    {
      part real make --no-print-directory test-real
      part tutorial bash .ci/as-user make --no-print-directory test-tutorial
      part shellcheck make --no-print-directory shellcheck
    } > "$dir/beside.log" 2>&1 &
    part slow slow_tests
    wait
    cat "$dir/beside.log"
    # The labs run alone, because they keep both cores busy, and hosts that answer late fail tests.
    # By default, the files with one long story would start last, and leave a core idle.
    part lab session -n 3 --dist loadfile --no-loadscope-reorder --durations 10 -m lab tests
    ;;
esac

failed=
for name in $parts; do
  [ -e "$dir/$name.passed" ] || failed="$failed $name"
done
[ -z "$failed" ] || echo "make $target: failed:$failed"
python -m tests.support.total "$RESULTS" && [ -z "$failed" ]
