#!/bin/sh
# Asks whether a cluster's restore would be accepted today, and changes no host.
# Prints a summary, keeps the whole result in dry-run.json, and ends with runbook's exit code.
set -eu
cluster=${1:?usage: dry-run.sh DIRECTORY}

rm -f dry-run.json
runbook validate "$cluster"/*.yaml

code=0
runbook preview --check "$cluster/restore.yaml" --output json > dry-run.json || code=$?

# runbook has printed what blocks. Add one line for each kind of warning.
jq -r '
  [.findings[]? | select(.severity == "warns")]
  | unique_by(.reference)[]
  | "warning [\(.reference)] \(.saw)"
  | if length > 160 then .[:159] + "…" else . end
' dry-run.json
echo "exit code $code; dry-run.json has every finding, with its host and remedy"
exit "$code"
