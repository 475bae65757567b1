#!/bin/sh
# A systemctl for one unit, etcd.service, whose files and state are below $ROOT. A start does nothing under the drop-in.
hold=$ROOT/units/etcd.service.d/zz-runbook.conf
# Each file in $ROOT/dependents is the state of a further unit. $ROOT/required-by.UNIT lists the units that require one.
for name; do :; done
required_by=$(cat "$ROOT/required-by.$name" 2> /dev/null)
if [ -f "$ROOT/dependents/$name" ]; then
  case $1 in
    show) printf '%s\n' "ActiveState=$(cat "$ROOT/dependents/$name")" "RequiredBy=$required_by" ;;
    start) echo active > "$ROOT/dependents/$name" ;;
  esac
  exit
fi
case $1 in
  show)
    printf '%s\n' Id=etcd.service LoadState=loaded "ActiveState=$(cat "$ROOT/state")" NeedDaemonReload=no MainPID=0 \
      "RequiredBy=$required_by" \
      "FragmentPath=$ROOT/units/etcd.service" "DropInPaths=$(cat "$ROOT/loaded")" \
      "EnvironmentFiles=$ROOT/etcd.env (ignore_errors=no)" "EnvironmentFiles=$ROOT/none (ignore_errors=yes)" \
      "ExecStart={ path=/bin/true ; argv[]=/bin/true --config-file $ROOT/etcd.yml ; ignore_errors=no }"
    ;;
  daemon-reload) find "$ROOT/units" -name '*.conf' | sort | tr '\n' ' ' > "$ROOT/loaded" ;;
  is-active) cat "$ROOT/state" ;;
  stop) for file in "$ROOT/state" "$ROOT"/dependents/*; do [ ! -f "$file" ] || echo inactive > "$file"; done ;;
  start) { [ -e "$hold" ] && grep -q -F "$hold" "$ROOT/loaded"; } || echo active > "$ROOT/state" ;;
esac
