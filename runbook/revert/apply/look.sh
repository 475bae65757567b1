# Prints the objects that an undelete is about, the UIDs that this run has created, and the objects that the cluster has
# now.
#
# Arguments: the run's directory, the purpose, other scopes than its own, and kubectl with its flags. An object that is
# not listed counts as gone, so the script fails whenever one of its programs does.

dir=$1 purpose=$2 scopes=$3
shift 3
tab=$(printf '\t')
named=
# Prints the index's items, field managers, named objects or scopes for this purpose.
indexed() {
  index_tag=$1
  gzip -dc "$dir/objects.gz" 2>/dev/null | awk -F '\t' -v tag="$index_tag" -v purpose=",$purpose," '
    $0 == "end" { whole = 1; exit }
    $1 == tag && index("," $2 ",", purpose) { print (tag == "item" ? $1 FS $3 : tag == "fields" || tag == "named" ? $1 FS $3 FS $4 : $3 FS $4 FS $5) }
    END { if (!whole) exit 9 }' && return
  [ "$?" != 9 ] || echo "$dir/objects.gz is missing or damaged" >&2
  return 1
}
# Prints a column of these files: the objects that the run may have created without a record.
unsure() {
  column=$1
  shift
  for file; do
    [ ! -f "$dir/$file" ] || awk -F '\t' -v at="$column" '{ print "unsure" FS $at }' "$dir/$file" || exit
  done
}
if [ -n "$dir" ]; then
  if [ "$purpose" = managers ] && [ -e "$dir/revert.unmarked" ] && [ ! -s "$dir/created" ]; then exit 0; fi
  [ -n "$scopes" ] || scopes=$(indexed scope) || exit
  [ -n "$scopes" ] || exit 0
  gzip -t "$dir/objects.gz" && indexed item || exit
  indexed fields || exit
  if [ "$purpose" = undo ]; then
    unsure 1 sending unsure
    [ -s "$dir/created" ] || unsure 2 base.work rest.work limits.work
  fi
  case $purpose in gates | new | neighbours)
    named=$(indexed named) || exit
    for file in "$dir/gates.work" "$dir/new.work" "$dir"/*.unfinished; do
      [ ! -f "$file" ] ||
        awk -F '\t' 'FILENAME ~ /unfinished$/ { print "unfinished" FS $0 } $1 == "removing" || $1 == "staying"' "$file" || exit
    done
    ;;
  esac
  [ ! -f "$dir/created" ] || sed "s/^/created$tab/" "$dir/created" || exit
fi
# An aggregated API that is down makes kubectl fail, after it has printed all other kinds. Its error names the groups.
failed=
table=$("$@" api-resources --no-headers --verbs=list,delete) || {
  code=$?
  [ "$code" = 1 ] && printf '%s\n' "$table" | grep -q ' v1  *false  *Namespace *$' || exit "$code"
  failed=$("$@" api-resources 2>&1 >/dev/null | grep -o -E '[a-z0-9.-]+/v[0-9][a-z0-9]*: ') || exit
}
served=$(printf '%s\n' "$table" | awk 'NF {
  group = $(NF - 2) ~ /\// ? "." $(NF - 2) : ""
  sub(/\/.*/, "", group)
  print "served\t" $NF group "\t" $1 group "\t" $(NF - 2) "\t" $(NF - 1)
}') || exit
[ -n "$served" ] || exit 1
printf '%s\n' "$served"
meta='{.apiVersion}{"\t"}{.kind}'
for field in namespace name uid creationTimestamp deletionTimestamp finalizers ownerReferences; do
  meta=$meta'{"\t"}{.metadata.'$field'}'
done
readiness='{"\t"}{.metadata.labels.controller-revision-hash}{"\t"}{.status.conditions[?(@.type=="Ready")].status}'
readiness=$readiness'{"\t"}{.spec.volumes[*].ephemeral.volumeClaimTemplate.spec.resources}'
printf '%s\n' "$scopes" | while IFS=$tab read -r depth kinds namespace; do
  for group in $failed; do
    group=${group%/*}
    case $depth,$kinds, in
      optional,*) continue ;;
      *."$group",*) ;;
      *,\*,*) case $group in *metrics.k8s.io) continue ;; esac ;; # these store no objects
      *) continue ;;
    esac
    echo "the API group $group does not answer, so its objects cannot be listed; see kubectl get apiservices" >&2
    exit 1
  done
  resources=$(printf '%s\n' "$served" | awk -v kinds=",$kinds," -v within="$namespace" '
    index(kinds, "," $2 ",") || (index(kinds, ",*,") && $3 !~ /^events($|\.events\.k8s\.io$)/ && (within == "" || $5 == "true")) {
      printf "%s%s", comma, $3 ($3 ~ /\./ ? "" : ".v1."); comma = ","
    }') || exit
  [ -n "$resources" ] || continue
  where=--all-namespaces fields=$meta optional= selector=
  [ "$depth" != optional ] || depth=meta optional=yes
  [ -z "$namespace" ] || where=--namespace=$namespace
  case $depth in whole | templates) fields='{@}' ;; esac
  [ "$depth" != managers ] || fields=$meta'{"\t"}{.metadata.managedFields}'
  [ "$depth" != readiness ] || fields=$meta$readiness selector=--selector=controller-revision-hash
  "$@" get "$resources" "$where" ${selector:+"$selector"} -o "jsonpath={range .items[*]}$depth{\"\\t\"}$fields{\"\\n\"}{end}" </dev/null || {
    code=$?
    [ -n "$optional" ] && [ "$code" = 1 ] || exit "$code"
  }
done || exit
[ -n "$named" ] || exit 0
# An object whose kind is no longer served is gone, and kubectl would fail for it.
named=$(printf '%s\n' "$served" "$named" | awk -F '\t' '$1 == "served" { kinds[$2] } $1 == "named" && ($2 in kinds) { print $3 }') || exit
[ -n "$named" ] || exit 0
printf 'named\t'
printf '%s\n' "$named" | "$@" get --ignore-not-found -f - -o 'jsonpath={@}' || exit
echo
