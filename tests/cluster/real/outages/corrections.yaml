# Outages that were written for a correction of triage. They count in no figure.
disk-slow-without-metrics:
  do: |
    mv /usr/bin/curl /root/curl
    systemd-run --collect --unit=slow strace -fqq -o /dev/null -e trace=fdatasync -e inject=fdatasync:delay_enter=2500000 -p "$(pgrep -x etcd)"; sleep 20
  until: logs etcd 'slow fdatasync'
  undo: mv /root/curl /usr/bin/curl; systemctl stop slow || true
  names: ['disk', 'slow fsyncs']
