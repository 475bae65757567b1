# Makes a snapshot of data that was set aside, by letting a temporary etcd read a copy of that data.
#
# Arguments: data directory, WAL directory or "", work directory, snapshot, etcd server, etcdctl, index, quota, log
# file, offset, record, ``yes`` for low priority, seconds, ``no`` to go on without room, then the log files to leave
# out. Exit code 28: no room; 3: no old data.
#
# The original is never written to: symbolic links are followed when it is copied. An existing snapshot is complete,
# because it gets its name last. Leftovers of an earlier attempt are removed first, also its etcd, which is found by its
# data directory. etcd 3.5 to 3.7 name the socket by the URL's host and port, relative to their working directory, so
# its length does not matter. ``--force-new-cluster`` drops entries that are not committed on disk, so the record
# commits them. Without a record, the database is ahead of the log, and is taken alone.
# shellcheck disable=SC2062 # the pattern is quoted; the paths after it are meant to expand
# shellcheck disable=SC2086 # `calm` is a command with options or empty
: from commit_file.sh commit_file

set -eu
umask 077
data=$1 wal=$2 work=$3 out=$4 server=$5 etcdctl=$6 index=$7 quota=$8 file=$9
shift 9
offset=$1 record=$2 gently=$3 seconds=$4 needs_room=$5
shift 5
calm=
[ "$gently" != yes ] || calm='nice -n 10 ionice -c 2 -n 7'
etcd=
own() {
  grep -lszxF "-e--data-dir=$work/data" /proc/[0-9]*/cmdline || :
}
stop() {
  [ -z "$etcd" ] || kill -9 "$etcd" 2>/dev/null || :
  [ -z "$etcd" ] || wait "$etcd" 2>/dev/null || :
  etcd=
  while left=$(own) && [ -n "$left" ]; do
    for found in $left; do
      pid=${found%/*}
      kill -9 "${pid##*/}" 2>/dev/null || :
    done
    sleep 0.1
  done
  cd /
  rm -rf -- "$work"
}
fail() {
  message=$1
  exit_code=${2-}
  echo "$message" >&2
  exit "${exit_code:-1}"
}
ask() {
  env -i PATH="$PATH" HOME=/ "$etcdctl" --endpoints=unix://client:1 --dial-timeout=2s "$@"
}
# A snapshot is the used pages of a database, followed by their SHA-256.
seal() {
  db=$1
  page=$(od -An -t u4 -j 24 -N 4 "$db" | tr -d ' ')
  pages=$(od -An -t u8 -j 56 -N 8 "$db" | tr -d ' ')
  if [ "$(od -An -t u8 -j $(( page + 64 )) -N 8 "$db" | tr -d ' ')" -gt \
    "$(od -An -t u8 -j 64 -N 8 "$db" | tr -d ' ')" ]; then
    pages=$(od -An -t u8 -j $(( page + 56 )) -N 8 "$db" | tr -d ' ')
  fi
  head -c $(( page * pages )) -- "$db" > "$out.taking"
  [ "$(stat -c %s -- "$out.taking")" -eq $(( page * pages )) ] || fail "the database is shorter than it says"
  sum=$(sha256sum < "$out.taking")
  bytes=$(printf '%s' "${sum%% *}" | sed 's/../\\0x&/g; s/\\0x/ /g')
  for byte in $bytes; do
    printf '%b' "\\0$(printf '%o' "0x$byte")" >> "$out.taking"
  done
}
publish() {
  trap - EXIT
  chmod 600 -- "$out.taking"
  sync -d -- "${work%/*}"
  commit_file "$out.taking" "$out"
}
stop
rm -f -- "$out.taking" "$out.taking.part"
[ ! -e "$out" ] || exit 0
trap stop EXIT
trap 'exit 143' HUP INT TERM
from=${wal:-$data/member/wal}
[ -f "$data/member/snap/db" ] || fail "there is no database at $data/member/snap/db" 3
[ -f "$from/$file" ] || fail "there is no log file $from/$file" 3
[ "$(stat -L -c %s -- "$from/$file")" -ge "$offset" ] || fail "$from/$file became shorter since it was read" 3

# Room: what is copied, and the snapshot; nothing is left to the last byte, for a cluster may be serving from this disk.
room() {
  directory=$1
  stat -f -c '%S %a %b' -- "$directory" | {
    read -r block free all
    keep=$(( all * block / 20 ))
    [ "$keep" -le 1073741824 ] || keep=1073741824
    [ "$keep" -ge 67108864 ] || keep=67108864
    echo $(( block * free - keep ))
  }
}
require_room() {
  what=$1
  where=$2
  needed_bytes=$3
  [ "$needs_room" = no ] || [ "$(room "$where")" -ge "$needed_bytes" ] ||
    fail "no room for $what in $where: $needed_bytes bytes are needed. Free space \
there, or roll back with --ignore-check disk-space; a disk that fills up can stop the etcd that serves" 28
}
database=$(stat -L -c %s -- "$data/member/snap/db")
copied=$(du -LcB1 --apparent-size -- "$data/member/snap" "$from"/*.wal | tail -n 1 | cut -f 1)
copied=$(( copied + 134217728 ))
need=$copied
if [ "$(stat -L -c %d -- "${work%/*}")" = "$(stat -L -c %d -- "${out%/*}")" ]; then need=$(( copied + database )); fi
require_room "a copy" "${work%/*}" "$need"
require_room "the snapshot" "${out%/*}" "$database"

if [ -z "$record" ]; then
  seal "$data/member/snap/db"
  publish
  exit 0
fi

# The copy, its log cut, and the record that commits all entries before the cut.
mkdir -m 700 -- "$work"
mkdir -p -m 700 -- "$work/data/member/wal"
$calm cp -aL --reflink=auto -- "$data/member/snap" "$work/data/member/snap"
for name in "$from"/*.wal; do
  drop=
  for beyond in "$@"; do [ "${name##*/}" != "$beyond" ] || drop=yes; done
  [ -n "$drop" ] || $calm cp -aL --reflink=auto -- "$name" "$work/data/member/wal/"
done
truncate -s "$offset" -- "$work/data/member/wal/$file"
printf '%b' "$record" >> "$work/data/member/wal/$file"

# The throwaway etcd. Its sockets are files of the directory in which it runs: client:1 and peer:1.
cd -- "$work"
env -i PATH="$PATH" HOME=/ $calm "$server" --name=runbook "--data-dir=$work/data" --force-new-cluster \
  --listen-client-urls=unix://client:1 --advertise-client-urls=unix://client:1 \
  --listen-peer-urls=unix://peer:1 --initial-advertise-peer-urls=unix://peer:1 \
  --initial-cluster=runbook=unix://peer:1 "--quota-backend-bytes=$quota" --auto-compaction-retention=0 \
  --logger=zap --log-outputs=stderr --log-level=info > log 2>&1 < /dev/null &
etcd=$!
end=$(( $(cut -d. -f1 /proc/uptime) + seconds ))
login='user name is empty\|user name not found\|permission denied\|invalid auth token'
worst() {
  grep -v -e '"level":"info"' -e '"level":"warn"' log | tail -n 3
}
while :; do
  applied=$(ask --command-timeout=5s endpoint status -w json 2> said | tr ',{}' '\n\n\n' |
    sed -n 's/^ *"raftAppliedIndex": *\([0-9][0-9]*\) *$/\1/p') || :
  [ "${applied:-0}" -lt "$index" ] || break
  # What asks for a login says so; but its own name comes behind all entries, and needs a quorum: its own vote.
  if grep -q "$login" said && grep -q 'published local member to cluster through raft' log; then break; fi
  kill -0 "$etcd" 2>/dev/null || fail "the etcd that was to read the old data ended: $(worst)"
  now=$(cut -d. -f1 /proc/uptime)
  [ "$now" -lt "$end" ] || fail "the etcd that was to read the old data is at entry ${applied:-none} of $index \
after $seconds s: $(worst)"
  sleep 0.2
done
if ask --command-timeout=10s member list -w json > members 2> said; then
  count=$(grep -o '"ID":' members | wc -l)
  [ "$count" -eq 1 ] || fail "the etcd that read the old data still has $count members, where one was expected"
else
  grep -q "$login" said || fail "the etcd that read the old data does not tell its members: $(tail -n 1 said)"
fi
if $calm env -i PATH="$PATH" HOME=/ "$etcdctl" --endpoints=unix://client:1 --dial-timeout=2s \
  "--command-timeout=${seconds}s" snapshot save "$out.taking" > said 2>&1; then
  stop
else
  grep -q "$login" said || fail "etcdctl could not save the snapshot: $(tail -n 1 said)"
  # It asks for a login that nobody has: its database is taken once it has ended in order.
  kill -TERM "$etcd"
  ended=0
  wait "$etcd" || ended=$?
  etcd=
  case $ended in 0 | 143) ;; *) fail "the etcd that read the old data did not end in order ($ended)" ;; esac
  seal "$work/data/member/snap/db"
  stop
fi
publish
