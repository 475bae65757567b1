# Locks this host for a run, and fails if another run has locked it.
#
# Arguments: lock, run, holder, run directory, format. ``ln`` decides between two runs that come at the same time. The
# lock is synced: if a power failure removed it, another run could start. It names the run's directory, which otherwise
# only the plan knows. Two further arguments are a file and the node's name, which is recorded there once.

set -eu
if [ -n "${6:-}" ] && [ ! -s "$6" ]; then
  printf '%s\n' "$7" > "$6.new"
  commit_file "$6.new" "$6"
fi
if [ ! -e "$1" ]; then
  since=$(date -u +%FT%TZ)
  printf '{"run": "%s", "holder": "%s", "since": "%s", "dir": "%s", "format": "%s"}\n' "$2" "$3" "$since" "$4" "$5" > "$1.$2"
  sync -d -- "$1.$2"
  ln -T -- "$1.$2" "$1" || :
fi
rm -f -- "$1.$2"
sync -d -- "${1%/*}"
grep -qF -- "\"run\": \"$2\"," "$1"
