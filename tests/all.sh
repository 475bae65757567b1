#!/bin/sh
# Lint and all tests, in two parts: first those off the lab, then those on the lab. Each part keeps two cores busy. Side
# by side they would starve each other, and hosts that answer late fail tests.
# Each session of pytest has a directory of its own: pytest tidies up the usual one, also under another session.
# sh tests/all.sh BIN; the exit code is not 0 if any part failed.
set -u
bin=$1
export RUNBOOK_EXAMPLES=ci
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

make lint > "$dir/lint.txt" 2>&1 &
linting=$!
# Compile the tests once, and not in every worker.
"$bin/pytest" -q --collect-only tests > /dev/null
"$bin/pytest" -q -n 4 --dist worksteal -m "not sweep and not lab" --basetemp "$dir/tmp-others" \
  --junitxml "$dir/others.xml" --durations 15 tests
others=$?
wait "$linting"
lint=$?
cat "$dir/lint.txt"

# Five labs at a time: one for the sample of the fault table, and one for each worker's test file.
"$bin/python" -m tests.faults.table --sample --sessions 1 --results "$dir" > "$dir/rows.txt" 2>&1 &
table=$!
"$bin/pytest" -q -n 4 --dist loadfile --no-loadscope-reorder -m "lab and not sweep and not long" \
  --basetemp "$dir/tmp-lab" --junitxml "$dir/lab.xml" --durations 15 tests/lab
lab=$?
wait "$table"
rows=$?
cat "$dir/rows.txt"

echo "exit codes: lint $lint, off the lab $others, on the lab $lab, fault table $rows"
"$bin/python" -m tests.total "$dir" && [ "$lint$others$lab$rows" = 0000 ]
