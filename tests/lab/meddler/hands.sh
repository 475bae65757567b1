# Arguments: what somebody without runbook does on this host of a lab, and its arguments.

set -eu
manifests=/etc/kubernetes/manifests units=/etc/systemd/system data=/var/lib/etcd
originals=/root/originals hold=zz-runbook.conf

is_unit() { [ -e "$units/$1.service" ]; }
is_here() { is_unit "$1" || [ -e "$originals/$1.yaml" ]; }
is_wanted() {
  if is_unit "$1"; then [ ! -e "$units/$1.service.d/$hold" ]; else [ -e "$manifests/$1.yaml" ]; fi
}
runs() { pgrep -x "$(printf %.15s "$1")" > /dev/null; }
place() { # SERVICE, with its manifest on standard input. The kubelet must never read half of it.
  cat > "$manifests/.by-hand"
  chmod 600 "$manifests/.by-hand"
  mv "$manifests/.by-hand" "$manifests/$1.yaml"
}
start() {
  if is_unit "$1"; then
    [ ! -e "$units/$1.service.d/$hold" ] || mv "$units/$1.service.d/$hold" "/root/$1.hold"
    systemctl daemon-reload
    systemctl start --no-block "$1"
  elif [ ! -e "$manifests/$1.yaml" ]; then
    place "$1" < "$originals/$1.yaml"
  fi
}
stop() {
  if is_unit "$1"; then
    [ ! -e "/root/$1.hold" ] || mv "/root/$1.hold" "$units/$1.service.d/$hold"
    systemctl daemon-reload
    systemctl stop --no-block "$1"
    systemctl kill --signal=KILL "$1" || : # the lab's units have no time limit for a stop
  else
    rm -f "$manifests/$1.yaml"
  fi
}
rewrite() {
  if is_unit "$1"; then
    sed -i 's/^Restart=always/&\nEnvironment=MANAGED=yes/' "$units/$1.service"
    systemctl daemon-reload
    systemctl restart --no-block "$1"
  else
    sed 's/^metadata:/&\n  generateName: managed-/' "$originals/$1.yaml" | place "$1"
  fi
}
restore() { # PEER-URL, with the snapshot on standard input. As in many guides, there is no bump.
  cat > /root/by-hand.db
  etcdutl snapshot restore /root/by-hand.db --data-dir /root/restored --name "$(uname -n)" \
    --initial-cluster "$(uname -n)=$1" --initial-advertise-peer-urls "$1" --initial-cluster-token by-hand
  [ ! -e $data/member ] || mv $data/member /root/member.before
  mv /root/restored/member $data/member
}

action=$1
shift
case $action in
  keep-originals) cp -a $manifests $originals ;;
  start | stop | rewrite) for service; do if is_here "$service"; then "$action" "$service"; fi; done ;;
  is-wanted) is_here "$1" && is_wanted "$1" ;;
  wanted-run) for service; do if is_here "$service" && is_wanted "$service"; then runs "$service"; fi; done ;;
  none-runs) for service; do if runs "$service"; then exit 1; fi; done ;;
  restore) restore "$1" ;;
  damage-database) head -c 65536 /dev/urandom | dd of=$data/member/snap/db conv=notrunc status=none ;;
  is-locked) [ -e /var/lib/etcd-runbook.lock ] ;;
  *) exit 2 ;;
esac
