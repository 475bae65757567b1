# Creates Kubernetes objects wave by wave, and never overwrites one.
#
# Each new UID is appended to the file `created`. Arguments: the run's directory, the list of work, the seconds for
# which a failure is tried again, and kubectl. A line of the list has a wave, an object's word and its form. A wave that
# ends with ? may leave objects behind. Further words in the line are objects without which this one is not created. The
# waves `ready` and `bound` create nothing: they have pods or claims to wait for, each with further seconds.
# shellcheck disable=SC2016 # the dollar signs are awk's
: from commit_file.sh commit_file
: from keep_record.sh keep_record
: from must.sh must no_answer

run_dir=$1
list=$2
patience=$3
cd "$run_dir" || exit
shift 3
tab=$(printf '\t')
printed='jsonpath={.apiVersion}/{.kind}/{.metadata.namespace}/{.metadata.name}{"\t"}{.metadata.uid}{"\n"}'
touch created done.status done.applied || exit
# A power cut can leave half a line, or zero bytes, at the end of a record. That would spoil the next line too.
for appended in created done.status done.applied; do
  [ -n "$(must tail -c 1 "$appended" | must tr '\000' 0)" ] || continue
  whole_lines=$(must wc -l <"$appended")
  head -n "$whole_lines" "$appended" >"$appended.part" && commit_file "./$appended.part" "./$appended" || exit
done
# `sending` has the objects whose UIDs are not on disk yet. After a crash, `unsure` keeps them for the undo.
[ ! -s sending ] || { { echo && cat sending; } >>unsure && sync -d -- unsure .; } || exit
: >present
gzip -dc objects.gz 2>/dev/null |
  awk -F '\t' '$0 == "end" { whole = 1; exit } $1 == "needs" { print $2 FS $3 } END { exit !whole }' >needs ||
  no_answer "reading $PWD/objects.gz"
creators=$(awk -F '\t' 'sub(/^creator:/, "", $1) && !seen[$1]++ { print $1 }' needs) || exit
{ must cut -f 1 created; must cut -f 2 "$list"; } | must sort -u >wanted
# kubectl writes a line in pieces, and several of them append to one file.
append() {
  while IFS= read -r line; do printf '%s\n' "$line"; done >>"$1"
}
# Prints the requests of one lane for the lines of `open`, which have a word, and its form or its UID.
requests() {
  gzip -dc objects.gz | awk -F '\t' -v tag="$tag" -v lane="$lane" -v lanes="$lanes" '
    BEGIN { while ((getline <"open") > 0) if (count++ % lanes == lane) own[$1] = $2 }
    $1 != tag || !($2 in own) { next }
    tag == "status" { print "{\"metadata\":{\"uid\":\"" own[$2] $3 }
    tag == "applied" { print $3 }
    tag == "body" && $3 == own[$2] { print $4 }'
}
# kubectl sends one request at a time, so up to eight of them run.
send() {
  tag=$1 record=$2
  shift 2
  [ -s open ] || return 0
  [ "$tag" != body ] || { cat open >sending && sync -d -- sending .; } || exit
  lane=0 lanes=$(($(wc -l <open) / 100 + 1))
  [ "$lanes" -le 8 ] || lanes=8
  while [ "$lane" -lt "$lanes" ]; do
    requests | "$@" -f - -o "$printed" 2>>refusals | append "$record" &
    lane=$((lane + 1))
  done
  wait
  sync -d -- "$record" . || exit
  : >sending
}
missing() {
  awk -F '\t' -v wave="$wave" -v list="$list" '
    FILENAME != list { there[$1]; next }
    $1 == wave && !($2 in there) {
      for (at = 4; at <= NF; at++) if (!($at in there)) next
      print $2 "\t" $3
    }' created present "$list"
}
# Prints this run's objects that still need the request with this tag.
without() {
  request=$1
  awk -F '\t' -v tag="$request" -v sent="done.$request" '
    BEGIN { while ((getline <"created") > 0) uid[$1] = $2; while ((getline <sent) > 0) delete uid[$1] }
    $1 == tag && ($2 in uid) { print $2 "\t" uid[$2] }' needs
}
# Creates the objects in `open`. One that has a creator gets that field manager at once, and needs no second write.
create() {
  [ -s open ] || return 0
  mv open to_create || exit
  for manager in runbook $creators; do
    awk -F '\t' -v manager="$manager" '
      FILENAME == "needs" { if (sub(/^creator:/, "", $1)) creator[$2] = $1; next }
      (($1 in creator) ? creator[$1] : "runbook") == manager' needs to_create >open || exit
    send body created "$@" create --validate=false "--field-manager=$manager"
  done
}
keep_creations() {
  [ -n "$creators" ] || return 0
  must awk -F '\t' '{ print $2 FS 0 }' created >creations.part
  keep_record "$run_dir" creations.part .created.revisions || exit
}
seconds() { cut -d . -f 1 /proc/uptime; }
attempt() {
  : >refusals
  missing >open || exit
  create "$@"
  missing >open || exit
  if [ -s open ]; then # somebody else may have been faster
    tag=body lane=0 lanes=1
    requests | "$@" get --ignore-not-found -f - --no-headers \
      -o custom-columns=V:.apiVersion,K:.kind,S:.metadata.namespace,N:.metadata.name,D:.metadata.deletionTimestamp 2>/dev/null |
      awk '$5 == "<none>" { print $1 "/" $2 "/" ($3 == "<none>" ? "" : $3) "/" $4 }' >>present
    # Only a refusal of the Service itself costs it an address; a time-out does not.
    for form in new-ip new-ports new-both; do
      missing | grep '^v1/Service/' | while IFS=$tab read -r word _; do
        ! grep -q -F "Service \"${word##*/}\" is invalid" refusals || printf '%s\t%s\n' "$word" "$form"
      done >open
      create "$@"
    done
  fi
  keep_creations
  without status >open || exit
  send status done.status "$@" replace --subresource=status --validate=false --field-manager=runbook
  { missing && { [ ! -s open ] || without status; }; } >left || exit
  [ ! -s left ]
}
# A wait that fails stops nothing, and the verification names the claim or the workload.
await() {
  state=condition=Ready
  [ "$wave" = ready ] || state='jsonpath={.status.phase}=Bound'
  awk -F '\t' -v wave="$wave" '$1 == wave { print $2 "\texact" }' "$list" >open || exit
  tag=body lane=0 lanes=1
  requests | timeout "$((patience * 5))" "$@" wait --for="$state" --timeout="$((patience * 5))s" -f - >/dev/null 2>&1 || :
  sleep "$(awk -F '\t' '$1 == "ready" && $3 > most { most = $3 } END { print most + 0 }' "$list")"
}
must cut -f 1 "$list" | must uniq | while read -r wave; do
  if [ "$wave" = ready ] || [ "$wave" = bound ]; then
    await "$@" </dev/null
    continue
  fi
  limit=
  until attempt "$@" </dev/null; do
    case $wave in
      *\?) # with several API servers, a new definition takes five seconds to be served
        [ "$(seconds)" -lt "${limit:=$(($(seconds) + 10))}" ] || break
        ;;
      *)
        if [ "$(seconds)" -ge "${limit:=$(($(seconds) + patience))}" ]; then
          # A refusal may quote a field of the object, so it stays in a file of its own.
          echo "the API server refuses $(wc -l <left) of the objects, such as $(head -n 1 left | cut -f 1)" >&2
          grep -o -E '(failed calling|admission) webhook "[a-z0-9.-]*"|exceeded quota' refusals | head -n 1 >&2
          echo "its reasons are in $PWD/refusals on this host" >&2
          exit 1
        fi
        ;;
    esac
    sleep 1
  done
done || exit
# `create` would write the whole object into kubectl's annotation, and the next `apply` would then remove the fields that
# its file lacks. A failure here stops no workload, and the verification names it.
without applied >open || exit
send applied done.applied "$@" apply set-last-applied --create-annotation
