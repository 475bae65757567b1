# Removes the drop-ins that hold the given units stopped, and starts the units and what was stopped with them.
#
# Arguments: saved copies, generation directory or "", a unit that must still be held or "", `lift` or "", units.
# With the directory, this undoes ``stop.sh``: a unit that was down before stays down. No start waits, because etcd
# reports to systemd only once it has a quorum. Without `lift`, a fence stays, and one that this run has lifted returns.
: from fact.sh fact
: from units.sh "${fence-}" "${hold-}" "${unit-}" "${units-}" changed look_at put unchanged

saved=$1 marks=$2 unless=$3 lift=$4
shift 4
# A unit that somebody has removed or masked since the stop must not keep the cluster down.
start_dependents() {
  [ -e "$1" ] || return 0
  while IFS= read -r dependent; do
    systemctl start --no-block -- "$dependent" || echo "$dependent could not be started again" >&2
  done < "$1"
}
if [ -n "$unless" ]; then
  look_at "$unless"
  [ -e "$hold" ] || { echo "someone has removed $hold: type runbook rollback" >&2; exit 1; }
fi
for name in "$@"; do
  look_at "$name"
  if [ "$(fact NeedDaemonReload)" = yes ]; then
    systemctl daemon-reload || exit 1
    look_at "$name"
  fi
  [ ! -e "$hold" ] || unchanged || { changed >&2; exit 1; }
  if [ -n "$lift" ] && [ -e "$fence" ]; then
    put "$saved/.$unit.fenced" < "$fence" && rm -f -- "$fence" || exit 1
  elif [ -z "$lift" ] && [ -e "$hold" ] && [ -e "$saved/.$unit.fenced" ]; then
    put "$fence" < "$saved/.$unit.fenced" || exit 1
  fi
done
for name in "$@"; do
  directory=$units/$name.d
  rm -f -- "$directory/zz-runbook.conf" "$directory/zz-runbook.conf.part" || exit 1
  [ ! -d "$directory" ] || sync -d -- "$directory" || exit 1
  [ ! -e "$saved/.$name.made" ] || rmdir -- "$directory" 2> /dev/null
done
systemctl daemon-reload || exit 1
for name in "$@"; do
  was=
  if [ -n "$marks" ]; then
    [ -e "$saved/.$name.held" ] || continue
    [ ! -e "$marks/$name.was" ] || read -r was < "$marks/$name.was"
  fi
  case $was in
    inactive | failed) ;;
    *)
      systemctl reset-failed -- "$name" 2> /dev/null
      systemctl start --no-block -- "$name" || exit 1
      start_dependents "$saved/.$name.dependents"
      ;;
  esac
  rm -f -- "$saved/.$name.held" "$saved/.$name.made" "$saved/.$name.dependents" || exit 1
done
sync -d -- "$units" "$saved"
