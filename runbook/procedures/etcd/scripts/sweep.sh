# Deletes this run's hidden directories with the data in them, and the run's own directory.
#
# Arguments: data directory or "" on a worker, WAL directory or "", run, run directory, the data directory's parent or
# "". Removes only files with this run's ID, of all generations, and an empty workspace. Data is renamed first, so that
# partly removed data is never taken for complete.
: from name_hidden_directories.sh "${hidden_prefix-}" "${trash_name-}" name_hidden_directories

set -u
data=$1
wal=$2
run=$3
run_dir=$4
data_parent=$5
name_hidden_directories "$run"
# Each directory is renamed before it is deleted, so that partly deleted data is never taken for complete.
for dir in "$data_parent" "$data" "$wal"; do
  if [ -n "$dir" ]; then
    rm -rf -- "$dir/${trash_name:?}" || exit 1
    for child in "$dir/$hidden_prefix".*; do
      if [ -e "$child" ]; then
        mv -T -- "$child" "$dir/$trash_name" || exit 1
        sync -d -- "$dir" || exit 1
        rm -rf -- "$dir/${trash_name:?}" || exit 1
      fi
    done
  fi
done
for dir in "$data_parent" "$data" "$wal"; do
  if [ -d "$dir" ]; then sync -d -- "$dir" || exit 1; fi
done
rm -rf -- "$run_dir" || exit 1
space=${run_dir%/*}
above=${space%/*}
if [ -d "$space" ]; then sync -d -- "$space" || exit 1; fi
rmdir --ignore-fail-on-non-empty -- "$space" 2>/dev/null || :
if [ ! -d "$space" ]; then sync -d -- "${above:-/}" || exit 1; fi
