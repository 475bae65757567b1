# Moves the files on a new machine that are in the way of the bundle's files into the run's directory.
#
# Further arguments: the input of issue_files.sh, that script's directory, one for files that are in the way, then the
# paths that the plan lists. It fails if the bundle would write a path that the plan does not list.
: from blank_host.sh "${PODS-}" "${manifests-}"
: from commit_file.sh commit_file
: from take_back.sh take_back

set -eu
umask 077
pack=$1 work=$2 kept=$3
shift 3
take_back "$manifests" "$work" # what an earlier try has written is not in the way
set_aside() {
  in_the_way=$1
  if [ -e "$kept$in_the_way" ] || [ -L "$kept$in_the_way" ]; then
    cmp -s -- "$in_the_way" "$kept$in_the_way" ||
      { echo "$in_the_way is in the way again, and $kept$in_the_way is kept already; move it away" >&2; exit 1; }
  fi
  mkdir -p -- "$kept${in_the_way%/*}"
  cp -aT -- "$in_the_way" "$kept/.part"
  commit_file "$kept/.part" "$kept$in_the_way"
  sync -f -- "$kept"
  rm -f -- "$in_the_way"
  sync -d -- "${in_the_way%/*}/"
}
while read -r kind data path; do
  case $kind in
    manifest) file=$manifests/$path ;;
    [67][045][045]) file=$path ;;
    *) continue ;;
  esac
  case " $PODS " in *" $path "*) continue ;; esac
  printf '%s\n' "$@" | grep -qxF -- "$file" || { echo "the plan does not list $file of the bundle" >&2; exit 1; }
  if [ -L "$file" ] || { [ -f "$file" ] && [ ":$(base64 -w 0 < "$file")" != "$data" ]; }; then set_aside "$file"; fi
done < "$pack"
