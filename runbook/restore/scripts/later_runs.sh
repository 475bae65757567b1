# Prints the traces of the runs that have put data in place on this host: their swaps, and the records of their forks.
#
# Arguments: the workspace, the directory with those records. Read-only.

set -u
workspace=$1
records=$2
for swap in "$workspace"/*/swapped; do
  if [ -e "$swap" ]; then echo "${swap%/*}"; fi
done
for record in "$records"/*.json; do
  if [ -e "$record" ]; then echo "${record%.json}"; fi
done
