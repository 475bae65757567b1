# Checks that this run's hidden directories are gone, and also the run's own directory if one is given.
#
# Arguments: run directory or "", data directory, WAL directory or "", run, the data directory's parent or "".
# Read-only. A directory that `finish` has kept no longer belongs to the run.
: from name_hidden_directories.sh "${hidden_prefix-}" "${kept_marker-}" name_hidden_directories

set -u
run_dir=$1
data=$2
wal=$3
run=$4
data_parent=$5
name_hidden_directories "$run"
if [ -n "$run_dir" ]; then
  [ ! -e "$run_dir" ] || { echo "$run_dir is still there"; exit 1; }
fi
for dir in "$data" "$wal" "$data_parent"; do
  if [ -n "$dir" ]; then
    for child in "$dir/$hidden_prefix".*; do
      [ ! -e "$child" ] || [ -e "$child/$kept_marker" ] || { echo "$child is still there"; exit 1; }
    done
  fi
done
