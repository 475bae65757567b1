# Defines functions for the scripts that change etcd's member list.
#
# Each script has the arguments: seconds to keep trying, a member's name or ID, its peer URLs or "", a serving member's
# client URL, then etcdctl with its flags, but without an endpoint. The member list decides what is left to do, because
# etcd refuses a repeated add, remove or promote.
: for callers "${client-}" "${learner-}"

set -u
patience=$1
who=$2
urls=$3
serving_url=$4
end=$(( $(cut -d. -f1 /proc/uptime) + patience ))
own=--endpoints=$serving_url
shift 4
# Sets `id` ("" if there is no such member), `client` and `learner`. Fails if etcd gives no list.
look() {
  id=
  list=$("$@" "$own" member list) || return 1
  while IFS= read -r line; do
    one=${line%%, *} line=${line#*, *, }
    name=${line%%, *} line=${line#*, }
    peers=${line%%, *} line=${line#*, }
    case ,$peers, in *",${urls%%,*},"*) name=$who ;; esac
    if [ "$name" = "$who" ] || [ "$one" = "${who#"${who%%[!0]*}"}" ]; then
      [ -z "$id" ] || { echo "$who fits two members, $id and $one; roll back, and type runbook triage" >&2; exit 1; }
      id=$one client=${line%%,*} learner=${line##*, }
    fi
  done << EOF
$list
EOF
}
# etcd refuses a change until all members have been connected for five seconds.
again() {
  [ "$(cut -d. -f1 /proc/uptime)" -lt "$end" ] || exit 1
  sleep 0.2
}
