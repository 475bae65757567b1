#!/bin/sh
# A systemctl for one unit, etcd.service, whose files and state are below $ROOT. A start does nothing under the drop-in.
hold=$ROOT/units/etcd.service.d/zz-runbook.conf
case $1 in
  show)
    printf '%s\n' Id=etcd.service LoadState=loaded "ActiveState=$(cat "$ROOT/state")" NeedDaemonReload=no MainPID=0 \
      "FragmentPath=$ROOT/units/etcd.service" "DropInPaths=$(cat "$ROOT/loaded")" \
      "EnvironmentFiles=$ROOT/etcd.env (ignore_errors=no)" "EnvironmentFiles=$ROOT/none (ignore_errors=yes)" \
      "ExecStart={ path=/bin/true ; argv[]=/bin/true --config-file $ROOT/etcd.yml ; ignore_errors=no }"
    ;;
  daemon-reload) find "$ROOT/units" -name '*.conf' | sort | tr '\n' ' ' > "$ROOT/loaded" ;;
  is-active) cat "$ROOT/state" ;;
  stop) echo inactive > "$ROOT/state" ;;
  start) { [ -e "$hold" ] && grep -q -F "$hold" "$ROOT/loaded"; } || echo active > "$ROOT/state" ;;
esac
