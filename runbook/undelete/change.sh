# Patches or deletes objects. A line of the list is `patch`, a merge patch and its objects; or `delete`, a path and the
# options. Arguments: the list, and kubectl with its flags.

list=$1
shift
tab=$(printf '\t')
rm -f "$list.failed" "$list.refusals" "$list.unread"
for lane in 0 1 2 3; do
  { awk -v lane="$lane" 'NR % 4 == lane' "$list" || : >"$list.unread"; } | while IFS=$tab read -r verb argument input; do
    case $verb in
      patch) printf '%s\n' "$input" | "$@" patch -f - --type=merge --field-manager=runbook --patch "$argument" ;;
      delete) printf '%s\n' "$input" | "$@" delete --raw "$argument" -f - ;;
    esac >/dev/null 2>>"$list.refusals" || : >"$list.failed"
  done &
done
wait
[ ! -e "$list.unread" ] || exit 1
[ -e "$list.failed" ] || exit 0
echo "the API server has refused a request; its reasons are in $list.refusals on this host" >&2
exit 1
