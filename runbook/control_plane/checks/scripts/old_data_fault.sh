# Prints why a rollback could not read this member's data, or nothing if it could.
#
# Arguments: data directory, WAL directory or "", etcd's peer port or "", then the etcdutl command. Read-only. etcdutl
# checks the database's pages, unless a running etcd has locked the file. With the port, deleted files count if etcd has
# them open, because save_open_database.sh puts them back.
: from must.sh must
: from open_databases.sh is_only_open open_databases

set -u
data=$1
wal_dir=${2-}
port=$3
db=$data/member/snap/db wal=${wal_dir:-$data/member/wal}
shift 3
fault() { echo "$1"; exit 0; }
bytes() {
  read_file=$1
  offset=$2
  length=$3
  od -An -t x1 -j "$offset" -N "$length" -- "$read_file" 2> /dev/null | must tr -d ' \n'
}
newest=
for file in "$wal"/*.wal; do [ ! -f "$file" ] || newest=$file; done
if [ -n "$port" ] && [ -d "$data" ] && [ ! -e "$db" ]; then
  links=$(open_databases "$port")
  for link in $links; do
    is_only_open "$link" "$data" || continue
    db=$link
    for file in "${link%/*}"/*; do
      case $(readlink -- "$file") in *.wal | *".wal (deleted)") newest=${newest:-$file} ;; esac
    done
  done
fi
[ -s "$db" ] || [ -n "$newest" ] || fault "there is no data"
[ -s "$db" ] || fault "there is no database"
[ -n "$newest" ] || fault "there is no write-ahead log"
# After its length, the first record of each file has the type of a checksum.
[ "$(bytes "$newest" 8 2)" = 0804 ] || fault "the write-ahead log is damaged"
[ "$(bytes "$db" 16 4)" = edda0ced ] || fault "the database is damaged"
flock -s -n 9 9< "$db" || exit 0
"$@" snapshot status "$db" > /dev/null 2>&1
case $? in 1 | 2) fault "the database is damaged" ;; esac
