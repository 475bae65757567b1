# Prints one page of the updates of a revert that have no record yet, and their objects as the cluster has them now.
#
# Arguments: the run's directory, the tag `revert` or `put-back`, the number of the page's first update, and kubectl
# with its flags. For `put-back`, it also prints what the revert has written or tried to write. The last line has the
# number at which the next page begins, if there is one. An object that is not printed counts as deleted, so a failure ends the script.
# The Helm records that the run has created are printed too, because an update may be waiting for one of them.
# shellcheck disable=SC2016 # the dollar signs are awk's
: from update_records.sh records
: from must.sh must

run_dir=$1
tag=$2
first=$3
shift 3
cd "$run_dir" || exit
tab=$(printf '\t')
# With the written and the live objects, an answer is twice as large as this page.
open=$({ records "$tag" | must cut -f 1 | must sed "s/^/done$tab/" && must gzip -dc objects.gz; } |
  awk -F '\t' -v first="$first" -v limit=20000000 '
  $1 == "done" { done[$2] }
  $1 == "revert" { number++ }
  ($1 != "revert" && $1 != "put-back") || ($2 in done) || number < first || following { next }
  $1 == "revert" && size >= limit { following = number; next }
  { size += length($0); print }
  END { print "next" FS following }') || exit
page() { printf '%s\n' "$open"; }
[ "$open" != "next$tab" ] || { page && exit; }
page | must sed '$d'
if [ "$tag" != revert ]; then
  { page | must cut -f 1,2 && records revert | must sed "s/^/written$tab/"; } |
    must awk -F '\t' '$1 == "revert" { open[$2] } $1 == "written" && ($2 in open)'
  [ ! -e revert.tried ] || must tr '\000' '\n' <revert.tried | must sed "s/^/tried$tab/"
fi
[ ! -e created ] || must awk -F '\t' '$1 ~ /\/sh\.helm\.release\.v1\./ { print "created" FS $1 }' created
printf 'live\t'
page | must awk -F '\t' '$1 == "revert" { print $4 }' | "$@" get --ignore-not-found -f - -o 'jsonpath={@}' || exit
echo
page | must tail -n 1
