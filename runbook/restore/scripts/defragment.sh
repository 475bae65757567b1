# Defragments etcd's members one after the other, with the leader last.
#
# Arguments: the members' client URLs with commas, then etcdctl with its flags, but without an endpoint. They take turns
# because a member serves nothing while it defragments. One that does not answer is left out.

set -u
urls_with_commas=$1
urls=$(printf '%s\n' "$urls_with_commas" | tr , ' ')
shift
followers='' leaders=''
for url in $urls; do
  status=$("$@" "--endpoints=$url" --command-timeout=10s endpoint status -w fields) || continue
  itself=$(printf '%s\n' "$status" | sed -n 's/^"MemberID" : //p')
  if [ "$itself" = "$(printf '%s\n' "$status" | sed -n 's/^"Leader" : //p')" ]; then
    leaders="$leaders $url"
  else
    followers="$followers $url"
  fi
done
[ -n "$followers$leaders" ] || exit 1
for url in $followers $leaders; do
  "$@" "--endpoints=$url" defrag || exit 1
done
