# Keeps a copy of the etcd server in the run's directory, because a rollback needs one to read the old data.
#
# Arguments: unit, destination, the plan's etcd or "", series ("3.5") or "" for any. Copies the first suitable server:
# the plan's, the running one, the unit's, or one on PATH. The version is saved last, so it marks a complete copy.
: from commit_file.sh commit_file
: from units.sh look_at process program

name=$1
to=$2
own=$3
series=$4
fits() { grep -qs "^etcd Version: ${series:+$series\\.}" -- "$1"; }
fits "$to.version" && exit 0
look_at "$name"
if [ -n "$own" ] && [ -z "$series" ]; then
  set -- "$(command -v -- "$own")"
else
  set -- "$(command -v -- "$own")" "/proc/$(process)/exe" "$(program)" "$(command -v etcd)"
fi
for path in "$@"; do
  { [ -f "$path" ] && cp -L -- "$path" "$to.part" && chmod 700 -- "$to.part"; } || continue
  if [ ! -x "$to.part" ]; then
    rm -f -- "$to.part"
    echo "etcd cannot run in ${to%/*}: mount that file system without noexec" >&2
    exit 1
  fi
  env -i "$to.part" --version < /dev/null > "$to.version.part"
  fits "$to.version.part" || continue
  rm -f -- "$to.version" && commit_file "$to.part" "$to" && commit_file "$to.version.part" "$to.version"
  exit
done
rm -f -- "$to.part" "$to.version.part"
echo "no etcd server${series:+ of version $series} was found on this host; a rollback needs one on PATH there" >&2
exit 1
