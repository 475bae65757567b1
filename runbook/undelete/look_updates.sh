# Prints the updates of a revert that have no record yet, and their objects as the cluster has them now.
#
# Arguments: the run's directory, the tag `revert` or `put-back`, and kubectl with its flags. For `put-back`, it also
# prints what the revert has written. An object that is not printed counts as deleted, so a failure ends the script.
# shellcheck disable=SC2016 # the dollar signs are awk's
: from update_records.sh records
: from must.sh must

run_dir=$1
tag=$2
shift 2
cd "$run_dir" || exit
tab=$(printf '\t')
open=$({ records "$tag" | must cut -f 1 | must sed "s/^/done$tab/" && must gzip -dc objects.gz; } | awk -F '\t' '
  $1 == "done" { done[$2] }
  ($1 == "revert" || $1 == "put-back") && !($2 in done) { print $1 FS $2 FS $3 FS $4 }') || exit
[ -n "$open" ] || exit 0
printf '%s\n' "$open"
[ "$tag" = revert ] || records revert | must sed "s/^/written$tab/"
printf 'live\t'
printf '%s\n' "$open" | must awk -F '\t' '$1 == "revert" { print $4 }' |
  "$@" get --ignore-not-found -f - -o 'jsonpath={@}'
