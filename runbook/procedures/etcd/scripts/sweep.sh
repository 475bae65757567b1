# Deletes this run's hidden directories with the data in them, and the run's own directory.
#
# Arguments: data directory or "" on a worker, WAL directory or "", run, run directory, the data directory's parent or
# "". Removes only files with this run's ID, of all generations, and an empty workspace. Data is renamed first, so that
# partly removed data is never taken for complete.

set -u
for dir in "$5" "$1" "$2"; do
  if [ -n "$dir" ]; then
    rm -rf -- "$dir/.$3.trash" || exit 1
    for child in "$dir/.$3".*; do
      if [ -e "$child" ]; then
        mv -T -- "$child" "$dir/.$3.trash" || exit 1
        sync -d -- "$dir" || exit 1
        rm -rf -- "$dir/.$3.trash" || exit 1
      fi
    done
  fi
done
for dir in "$5" "$1" "$2"; do
  if [ -d "$dir" ]; then sync -d -- "$dir" || exit 1; fi
done
rm -rf -- "$4" || exit 1
space=${4%/*}
above=${space%/*}
if [ -d "$space" ]; then sync -d -- "$space" || exit 1; fi
rmdir --ignore-fail-on-non-empty -- "$space" 2>/dev/null || :
if [ ! -d "$space" ]; then sync -d -- "${above:-/}" || exit 1; fi
