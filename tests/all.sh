#!/bin/sh
# All tests, in three parts, one after the other: off the lab, on the lab, and a sample of the fault table. Side by side
# they would starve each other on a slow machine, and hosts that answer late fail tests.
# Each session of pytest has a directory of its own: pytest tidies up the usual one, also under another session.
# sh tests/all.sh BIN; the exit code is not 0 where any part failed.
set -u
bin=$1
export RUNBOOK_EXAMPLES=ci
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
"$bin/pytest" -q -n 4 --dist worksteal -m "not sweep and not lab" --basetemp "$dir/tmp-others" --junitxml "$dir/others.xml" --durations 15 tests
others=$?

# A test file is one session's, with a lab of its own: four of them keep two cores busy.
"$bin/pytest" -q -n 4 --dist loadfile --no-loadscope-reorder -m "lab and not sweep and not long" --basetemp "$dir/tmp-lab" --junitxml "$dir/lab.xml" --durations 15 tests/lab
lab=$?
"$bin/python" -m tests.faults.table --sample --sessions 4 --results "$dir"
rows=$?
echo "exit codes: off the lab $others, on the lab $lab, fault table $rows"
"$bin/python" -m tests.total "$dir" && [ "$others" -eq 0 ] && [ "$lab" -eq 0 ] && [ "$rows" -eq 0 ]
