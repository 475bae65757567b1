# Moves the files on a new machine that are in the way of the bundle's files into the run's directory.
#
# Further arguments: the input of issue_files.sh, that script's directory, one for files that are in the way, then the
# paths that the plan lists. It fails if the bundle would write a path that the plan does not list.
# shellcheck disable=SC2154 # blank_host.sh sets the variables

set -eu
umask 077
pack=$1 work=$2 kept=$3
shift 3
take_back "$manifests" "$work" # what an earlier try has written is not in the way
set_aside() {
  if [ -e "$kept$1" ] || [ -L "$kept$1" ]; then
    cmp -s -- "$1" "$kept$1" || { echo "$1 is in the way again, and $kept$1 is kept already; move it away" >&2; exit 1; }
  fi
  mkdir -p -- "$kept${1%/*}"
  cp -aT -- "$1" "$kept/.part"
  commit_file "$kept/.part" "$kept$1"
  sync -f -- "$kept"
  rm -f -- "$1"
  sync -d -- "${1%/*}/"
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
