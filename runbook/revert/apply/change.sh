# Patches or deletes the Kubernetes objects in a list.
#
# A line of the list is `delete`, a path and the options; or a verb, a merge patch and its objects. For `manage`, UIDs
# and their field managers take the place of the patch. For `observe`, a generation does, and the line waits until a
# controller has seen that generation. `sweep` deletes after the rest. Arguments: the list, and kubectl with its flags.
# Lines with other words are records for `look.sh`.
# The path of each deleted object is appended to a file beside the list.

list=$1
shift
tab=$(printf '\t')
rm -f "$list.failed" "$list.refusals" "$list.unread"
seconds() { cut -d . -f 1 /proc/uptime; }
# Linux limits one argument to 128 KiB, and field managers can be larger.
merge() {
  (umask 077 && printf '%s\n' "$argument" >"$list.patch.$lane") || return
  printf '%s\n' "$input" | "$@" -f - --type=merge --field-manager=runbook --patch-file "$list.patch.$lane"
}
# One `kubectl patch` gives all its objects the same. So these are read, and written back if nobody has changed them.
# `kubectl replace` would overwrite the last applied configuration.
# shellcheck disable=SC2317,SC2329 # insist calls it
manage() {
  live=$(printf '%s\n' "$input" | "$@" get --ignore-not-found -f - \
    -o 'jsonpath={range .items[*]}{.metadata.uid}{"\t"}{.metadata.managedFields}{"\t"}{@}{"\n"}{end}') || return
  live=$(printf '%s\n' "$argument" "$live" | awk -F '\t' '
    NR == 1 { count = split($0, words, "\037"); for (at = 1; at < count; at += 2) old[words[at]] = words[at + 1]; next }
    ($1 in old) && $2 != "" && (at = index($3, $2)) && !index($2, "/last-applied-configuration") {
      print substr($3, 1, at - 1) old[$1] substr($3, at + length($2))
    }') || return
  [ -z "$live" ] || printf '%s\n' "$live" | "$@" replace --validate=false --field-manager=runbook -f -
}
# The pod of a webhook may just be starting.
insist() {
  until "$@"; do
    [ "$(seconds)" -lt "${limit:=$(($(seconds) + 60))}" ] || return 1
    sleep 2
  done
}
# The garbage collector may be faster.
delete() {
  if said=$(printf '%s\n' "$input" | "$@" delete --raw "$argument" -f - 2>&1); then
    printf '%s\n' "$argument" >>"$list.deleted"
    return
  fi
  case $said in *'Error from server (NotFound)'*) return 0 ;; esac
  printf '%s\n' "$said" >&2
  return 1
}
# A controller that does not run is no failure here. The verification names its workloads.
observe() { printf '%s\n' "$input" | "$@" wait -f - --timeout=60s "--for=jsonpath={.status.observedGeneration}=$argument" || :; }
in_lanes() {
  for lane in 0 1 2 3 4 5 6 7; do
    { awk -v lane="$lane" -v sweeps="$sweeps" '($1 == "sweep") == sweeps && NR % 8 == lane' "$list" || : >"$list.unread"; } |
      while IFS=$tab read -r verb argument input; do
        case $verb in
          patch) merge "$@" patch ;;
          insist) insist merge "$@" patch ;;
          manage) insist manage "$@" ;;
          # A controller that has read the object before the first patch writes its own status over it.
          status) merge "$@" patch --subresource=status && sleep 1 && merge "$@" patch --subresource=status ;;
          observe) observe "$@" ;;
          delete | sweep) delete "$@" ;;
        esac >/dev/null 2>>"$list.refusals" || : >"$list.failed"
      done &
  done
  wait
  rm -f "$list".patch.*
}
limit='' sweeps=0
in_lanes "$@"
sweeps=1
[ -e "$list.failed" ] || [ -e "$list.unread" ] || in_lanes "$@"
[ ! -e "$list.unread" ] || exit 1
[ -e "$list.failed" ] || exit 0
echo "the API server has refused a request; its reasons are in $list.refusals on this host" >&2
exit 1
