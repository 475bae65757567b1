# Deletes this run's own directory, its working copies, and those of its hidden directories with data that are named.
#
# Arguments: data directory or "" on a worker, WAL directory or "", run, run directory, the data directory's parent or
# "", and perhaps the names of the directories to delete, with spaces between them, or `everything`. Prints the path of
# each directory that it keeps. Removes only files with this run's ID, of all generations, and an empty workspace. It
# needs no free space.
: from name_hidden_directories.sh "${hidden_prefix-}" "${kept_marker-}" "${old_ending-}" "${trash_name-}"
: from name_hidden_directories.sh name_hidden_directories

set -u
data=$1
wal=$2
run=$3
run_dir=$4
data_parent=$5
names_to_remove=" ${6-} "
name_hidden_directories "$run"
for dir in "$data_parent" "$data" "$wal"; do
  if [ -n "$dir" ]; then
    rm -rf -- "$dir/${trash_name:?}" || exit 1
    for child in "$dir/$hidden_prefix".*; do
      [ -e "$child" ] || continue
      is_removable=
      case $child in *.restoring | *.restored | *.new | *.source | *.wal) is_removable=yes ;; esac
      case $names_to_remove in *" ${child##*/} "*) is_removable=yes ;; esac
      # The strategy new-directory sets the whole data directory aside, with what was kept there for an earlier run.
      if ls "$child"/.*"$old_ending/$kept_marker" > /dev/null 2>&1; then is_removable=; fi
      if [ "$names_to_remove" = " everything " ]; then is_removable=yes; fi
      # A directory without any file is not worth keeping. One that cannot be listed is kept.
      files=
      if [ -z "$is_removable" ]; then files=$(find "$child" ! -type d) || files=unknown; fi
      if [ -n "$files" ]; then
        touch -- "$child/$kept_marker" || :
        printf '%s\n' "$child"
        continue
      fi
      # Each directory is renamed before it is deleted, so that partly deleted data is never taken for complete.
      mv -T -- "$child" "$dir/$trash_name" || exit 1
      sync -d -- "$dir" || exit 1
      rm -rf -- "$dir/${trash_name:?}" || exit 1
    done
  fi
done
for dir in "$data_parent" "$data" "$wal"; do
  if [ -d "$dir" ]; then sync -d -- "$dir" || exit 1; fi
done
space=${run_dir%/*}
above=${space%/*}
manifests=$run_dir.manifests
case $names_to_remove in
  " everything " | *" ${manifests##*/} "*) rm -rf -- "$manifests" || exit 1 ;;
  *)
    if [ -d "$run_dir/manifests" ]; then
      mv -T -- "$run_dir/manifests" "$manifests" || exit 1
      sync -d -- "$space" "$run_dir" || exit 1
    fi
    if [ -d "$manifests" ]; then printf '%s\n' "$manifests"; fi
    ;;
esac
rm -rf -- "$run_dir" || exit 1
if [ -d "$space" ]; then sync -d -- "$space" || exit 1; fi
rmdir --ignore-fail-on-non-empty -- "$space" 2>/dev/null || :
if [ ! -d "$space" ]; then sync -d -- "${above:-/}" || exit 1; fi
