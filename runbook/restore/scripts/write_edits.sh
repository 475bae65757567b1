# Writes the edited objects to the restored etcd, and records which transactions etcd did not apply.
#
# Arguments: the text of send_transaction.sh, the file of edits, the file for the outcome, the number of transactions,
# the seconds for all of them, then etcdctl with its flags. Each transaction has two lines in the file: one writes, and
# one tests whether the values are there. So the script can be repeated from any point. It fails only if etcd does not
# answer at all. The API is down meanwhile, so whatever is left after those seconds is recorded as unwritten.

set -eu
send=$1
edits=$2
outcome=$3
count=$4
seconds=$5
begun=$(cut -d. -f1 /proc/uptime)
end=$((begun + seconds))
shift 5
is_late=no
unwritten=
number=0
while [ "$number" != "$count" ]; do
  number=$((number + 1))
  test_line=$((number + number))
  write_line=$((test_line - 1))
  is_written=no
  # The second write is for a request that was lost in an election.
  for line in "$write_line" "$test_line" "$write_line" "$test_line"; do
    now=$(cut -d. -f1 /proc/uptime)
    if [ "$now" -ge "$end" ]; then
      is_late=yes
      break
    fi
    if sh -c "$send" runbook "$edits" "$line" "$@"; then
      is_written=yes
      break
    fi
  done
  if [ "$is_written" = no ]; then
    if [ "$is_late" = no ]; then
      # Without a quorum, the run halts here, and `runbook resume` tries again.
      "$@" get runbook --keys-only > /dev/null
    fi
    unwritten="$unwritten $number"
  fi
done
echo "unwritten:$unwritten" > "$outcome.part"
commit_file "$outcome.part" "$outcome"
