# Prints the snapshot's figures, and then etcd's status with its last revision.
#
# Arguments: generation directory, port, etcdctl command. Read-only. Exit code 4: etcd does not answer, and the status,
# if any, is from the preparation.
: from may_answer.sh may_answer

set -u
dir=$1
port=$2
shift 2
cat -- "$dir/snapshot.json" || exit 1
echo
if may_answer "$port"; then
  if now=$("$@"); then
    echo "$now"
    exit 0
  fi
fi
if [ -e "$dir/living.json" ]; then cat -- "$dir/living.json"; fi
exit 4
