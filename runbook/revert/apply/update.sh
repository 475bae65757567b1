# Replaces Kubernetes objects wave by wave, each only if nobody has written it since its request was made.
#
# Arguments: the run's directory, the tag `revert` or `put-back`, the list of work or "" for the requests in objects.gz,
# and kubectl with its flags. A line is as in objects.gz; see parcel.py. A refusal is no failure here, because the next
# look at the objects shows what is left. An update that waits for a successor is sent only from a list of work.
# A list of work also has a `patch` for each object, which is sent if the object has been written since the look.
# The first attempt sends an object's single write, if the parcel has one. That leaves no mark on the object, so only
# the record shows whose write it was. `revert.tried` has the objects whose record a crash may have cost, and the
# resourceVersion that each had.
# Custom resources have the wave 5; see order.py.
# shellcheck disable=SC2016 # the dollar signs are awk's
: from update_records.sh records
: from keep_record.sh keep_record
: from must.sh must

run_dir=$1
tag=$2
list=$3
shift 3
cd "$run_dir" || exit
umask 077
tab=$(printf '\t')
printed='jsonpath={.kind}/{.metadata.namespace}/{.metadata.name}/{.metadata.uid}{"\t"}'
# The lists have the content of Secrets.
trap 'rm -f -- update.open update.wave update.patch.* "$list"' EXIT
count_lanes() {
  lanes=$(($(must wc -l <update.wave) / share + 1))
  [ "$lanes" -le 8 ] || lanes=8
}
in_lane() { awk -v lane="$lane" -v lanes="$lanes" 'NR % lanes == lane' update.wave; }
# shellcheck disable=SC2317,SC2329 # send calls it
compress() { gzip -1 >"$file"; }
# shellcheck disable=SC2317,SC2329 # send calls it
append() {
  count=0
  while IFS= read -r line; do
    printf '%s\n' "$line" >>"$file" || return
    [ "$((count += 1))" -lt 20 ] || { count=0 && sync -d -- "$file" .; } || return
  done
}
# kubectl sends one request at a time, so up to eight of them run.
send() {
  record=$1.written store=compress share=$2
  [ "$1" != once ] || record=revert.once store=append
  shift 2
  [ -s update.wave ] || return 0
  count_lanes
  lane=0
  while [ "$lane" -lt "$lanes" ]; do
    file=$(mktemp "$record.XXXXXX") || exit
    { in_lane | "$@" -f - 2>>update.refusals | "$store" && sync -d -- "$file"; } &
    lane=$((lane + 1))
  done
  wait
  sync -d -- . || exit
}
# Only with --raw does kubectl send the last applied configuration as it is, but that takes one kubectl for each object.
# shellcheck disable=SC2317,SC2329 # send calls it
replace_each() {
  while IFS=$tab read -r word path request; do
    answer=$(printf '%s' "$request" | "$@" --raw "$path?fieldManager=$manager") || continue
    if [ "$store" = append ]; then
      answer=$(printf '%s' "$answer" | grep -o -E '"resourceVersion": ?"[0-9]+"' | head -n 1 | tr -cd 0-9)
    fi
    [ -z "$answer" ] || printf '%s\t%s\tend\tinside\n' "$word" "$(printf '%s' "$answer" | tr -d '\n\t')"
  done
}
# With -o, `kubectl apply` prints only at its end, and prints nothing after any refusal. So it gets only --template, which
# kubectl accepts but does not document. Without its output, a rollback would name these objects and leave them alone.
send_single_writes() {
  answered='{{.kind}}/{{with .metadata}}{{or .namespace ""}}/{{.name}}/{{.uid}}{{"\t"}}{{.resourceVersion}}{{end}}'
  answered=--template=$answered'{{"\tend\tinside\n"}}'
  for batch in $(must awk -F '\t' -v wave="$wave" '$1 == wave && $6 != "" && !seen[$6]++ { print $6 }' update.open); do
    manager=${batch#*:}
    echo >>revert.tried || exit # a power cut may have torn the last line
    awk -F '\t' -v wave="$wave" -v batch="$batch" '
      $1 == wave && $6 == batch { print $3 FS $7 >>"revert.tried"; print (batch ~ /^raw:/ ? $3 FS $4 FS : "") $5 }
    ' update.open >update.wave && sync -d -- revert.tried . || exit
    case $batch in
      apply:*) send once 100 "$@" apply --server-side --force-conflicts --validate=false "--field-manager=$manager" "$answered" ;;
      replace:*) send once 100 "$@" replace --validate=false "--field-manager=$manager" -o go-template "$answered" ;;
      raw:*) send once 2 replace_each "$@" replace ;;
    esac
  done
  manager=runbook
}
keep_revisions() {
  records revert | must awk -F '\t' '$2 ~ /^[0-9]+$/ { sub(/.*\//, "", $1); print $1 FS $2 }' >revisions.part
  keep_record "$run_dir" revisions.part .revisions || exit
}
# shellcheck disable=SC2317,SC2329 # send calls it
patch_each() {
  while IFS=$tab read -r reference patch; do
    printf '%s\n' "$patch" >"update.patch.$lane" && printf '%s\n' "$reference" | "$@" --patch-file "update.patch.$lane"
  done
}
list_busy() {
  records "$tag" | must cut -f 1 >update.done
  awk -F '\t' -v wave="$wave" '
    BEGIN {
      while ((getline <"update.done") > 0) done[$1]
      while ((getline <"update.refusals") > 0)
        if (/\(Conflict\)/) for (at = split($0, words, "\""); at > 0; at--) busy[words[at]]
    }
    $1 == "patch" && $3 == wave && !($2 in done) && ($4 in busy) { print $5 FS $6 }' "$list"
}
# The API server would prune the fields that a resource's present definition lacks. So the resources wait for the next
# turn if their definition is still to be updated, and otherwise until every API server has loaded it.
await_definitions() {
  records "$tag" | must cut -f 1 >update.done
  awk -F '\t' '
    BEGIN { while ((getline <"update.done") > 0) done[$1] }
    $3 ~ /^CustomResourceDefinition\// && !($3 in done) {
      split($3, word, "/")
      groups["\"apiVersion\":\"" substr(word[3], index(word[3], ".") + 1) "/"]
    }
    $1 == 5 { for (group in groups) if (index($5, group)) next }
    { print }' update.open >update.wave && mv update.wave update.open || exit
  if grep -q '^CustomResourceDefinition/' update.done && grep -q "^5$tab" update.open; then sleep 5; fi
}
[ "$tag" = revert ] || { rm -f revert.unmarked && sync -d -- .; } || exit
: >update.refusals
records "$tag" | must cut -f 1 >update.done
if [ -n "$list" ]; then must cat -- "$list"; else must gzip -dc objects.gz; fi | awk -F '\t' -v tag="$tag" '
  BEGIN { while ((getline <"update.done") > 0) done[$1] }
  $1 == "once" { single = $2; batch = $3 ":" $4; body = $5; version = $6 }
  $1 != tag || ($2 in done) || $7 != "" { next }
  $2 == single { print $3 FS FS $2 FS $6 FS body FS batch FS version; next }
  { print $3 FS $5 FS $2 FS $6 FS $4 }' >update.open || exit
for wave in $(must cut -f 1 update.open | must uniq); do
  [ "$wave" != 5 ] || await_definitions
  send_single_writes "$@"
  awk -F '\t' -v wave="$wave" '$1 == wave && $2 != "inside" && $6 == "" { print $5 }' update.open >update.wave || exit
  send "$tag" 100 "$@" replace --validate=false --field-manager=runbook -o "$printed"'{@}{"\tend\n"}'
  awk -F '\t' -v wave="$wave" '$1 == wave && $2 == "inside" { print $3 FS $4 FS $5 }' update.open >update.wave || exit
  send "$tag" 2 replace_each "$@" replace
  if [ -n "$list" ] && grep -q -F '(Conflict)' update.refusals; then
    list_busy >update.wave || exit
    send "$tag" 2 patch_each "$@" patch --type=json --field-manager=runbook -o "$printed"'{@}{"\tend\tinside\n"}'
  fi
done
if [ -s revert.tried ] && { [ -z "$list" ] || [ "$tag" = put-back ]; }; then keep_revisions; fi
# If each object has had its single write, none has the mark, and the look for the field managers needs no kubectl.
if [ -s revert.tried ] && [ -z "$list" ]; then
  { records revert | must awk -F '\t' '$2 ~ /^[0-9]+$/ { print "single" FS $1 }' && must gzip -dc objects.gz; } |
    awk -F '\t' '$1 == "single" { single[$2] } $1 == "revert" && !($2 in single) { marked = 1 } END { exit marked }' &&
    : >revert.unmarked
fi
# `replace` cannot set kubectl's last applied configuration, without which the next `apply` would remove no field.
if [ -z "$list" ] || [ -s "$list" ] || [ "$tag" = put-back ]; then
  records "$tag" | must awk -F '\t' '$3 != "inside" { print $1 }' >update.done
  records "$tag-applied" | must cut -f 1 >update.applied
  must gzip -dc objects.gz | awk -F '\t' -v tag="$tag" '
    BEGIN { while ((getline <"update.done") > 0) open[$1]; while ((getline <"update.applied") > 0) delete open[$1] }
    $1 == tag && ($2 in open) && $5 != "" && $5 != "inside" { print $5 }' >update.wave || exit
  send "$tag-applied" 100 "$@" apply set-last-applied --create-annotation -o "$printed"'{"\tend\n"}'
fi
