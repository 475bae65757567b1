# Waits, if this member is the leader, until its followers have stopped.
#
# Arguments: generation directory or "", run's directory, client port, peer port, seconds, etcdctl command. A leader that
# stops together with its followers waits seven seconds for one of them to take over. ``etcd-answered`` notes that this
# member served, for the command that starts it again. ``etcd-silent`` notes that it does not answer, for the command that
# stops it.
: from may_answer.sh may_answer

set -u
dir=$1
place=$2
port=$3
peers=$4
seconds=$5
end=$(( $(cut -d. -f1 /proc/uptime) + seconds ))
shift 5
status=
if may_answer "$port"; then status=$("$@" 2>/dev/null | tr ',{}' '\n\n\n'); fi
leader=$(echo "$status" | sed -n 's/^ *"leader": *\([0-9][0-9]*\) *$/\1/p')
member=$(echo "$status" | sed -n 's/^ *"member_id": *\([0-9][0-9]*\) *$/\1/p')
if [ -z "$member" ]; then touch -- "$place/etcd-silent"; else rm -f -- "$place/etcd-silent"; fi
if [ -n "$dir" ] && [ -z "$member" ] && [ -e "$dir/living.json" ]; then
  echo "etcd answered during the preparation, but not now: its last revision is unknown, so the" \
    "restored revision was compared with the earlier one" >&2
  exit 4
fi
case $leader in '' | 0) exit 0 ;; esac
[ -z "$dir" ] || touch -- "$dir/etcd-answered"
[ "$leader" = "$member" ] || exit 0
while [ -n "$(ss -Htn state established "( sport = :$peers )")" ]; do
  if [ "$(cut -d. -f1 /proc/uptime)" -ge "$end" ]; then exit 0; fi
  sleep 0.1
done
