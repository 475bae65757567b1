# Locks this host for a run, and fails if another run has locked it.
#
# Arguments: lock, run, holder, run directory, format. ``ln`` decides between two runs that come at the same time. The
# lock is synced: if a power failure removed it, another run could start. It names the run's directory, which otherwise
# only the plan knows. Two further arguments are a file and the node's name, which is recorded there once.
: from commit_file.sh commit_file

set -eu
lock=$1
run=$2
holder=$3
run_dir=$4
format=$5
node_file=${6-}
node=${7-}
if [ -n "${node_file:-}" ] && [ ! -s "$node_file" ]; then
  printf '%s\n' "$node" > "$node_file.new"
  commit_file "$node_file.new" "$node_file"
fi
if [ ! -e "$lock" ]; then
  since=$(date -u +%FT%TZ)
  printf '{"run": "%s", "holder": "%s", "since": "%s", "dir": "%s", "format": "%s"}\n' \
    "$run" "$holder" "$since" "$run_dir" "$format" > "$lock.$run"
  sync -d -- "$lock.$run"
  ln -T -- "$lock.$run" "$lock" || :
fi
rm -f -- "$lock.$run"
sync -d -- "${lock%/*}"
grep -qF -- "\"run\": \"$run\"," "$lock"
