# Defines `of_rke2`, and first prints the paths that k3s or RKE2 uses if this host is one of their servers.
#
# Each line is "rancher PROGRAM WORD VALUE". Their settings hold tokens and passwords, so only paths are printed. If
# systemd does not answer, nothing is: the unit may name other directories.
: from must.sh must no_answer

# Succeeds for the directory in which RKE2 has static pods, among them an etcd.yaml.
of_rke2() { case ${1%/} in */agent/pod-manifests) [ -d /etc/rancher/rke2 ] ;; *) false ;; esac; }
(
  export LC_ALL=C
  # Name, short option, variable. The unit's options override the files of settings, and those the environment.
  setting() {
    long_option=$1
    short_option=$2
    setting_variable=$3
    {
      for f in "/etc/default/$unit" "/etc/sysconfig/$unit" "/etc/systemd/system/$unit.service.env" \
        "/usr/local/lib/systemd/system/$unit.env"; do
        sed -n "s/^${prefix}_$setting_variable=//p" "$f"
        echo
      done
      for f in "/etc/rancher/$program/config.yaml" "/etc/rancher/$program/config.yaml.d"/*; do
        # YAML, or the JSON that Rancher writes
        case $f in *.yaml | *.yml) sed -n -e "s/^[\"']\{0,1\}${long_option}[\"']\{0,1\}: *//p" \
          -e "s/^  *\"$long_option\": *//p" "$f" ;; esac
        echo
      done
      printf '%s\n' "$started" | must tr ' =' '[\n*]' |
        must sed -n -e "/^--$long_option\$/{n;p;}" -e "/^$short_option\$/{n;p;}"
    } 2> /dev/null | must grep . | must tail -n 1 | must sed -e 's/[[:space:]]#.*//' -e 's/[,[:space:]]*$//' | must tr -d "\"'"
  }
  tell() {
    told_word=$1
    told_value=$2
    [ -z "$told_value" ] || printf 'rancher %s %s %s\n' "$program" "$told_word" "$told_value"
  }
  for program in k3s rke2; do
    [ -d "/etc/rancher/$program" ] || [ -d "/var/lib/rancher/$program" ] || continue
    if [ "$program" = k3s ]; then unit=k3s prefix=K3S; else unit=rke2-server prefix=RKE2; fi
    started=$(timeout "$((3 * ${RUNBOOK_TIME_SCALE:-1}))" systemctl show --property=ExecStart "$unit" 2> /dev/null) || [ $? != 124 ] || continue
    data=$(setting data-dir -d DATA_DIR)
    data=${data:-/var/lib/rancher/$program}
    [ -e "$data/server/token" ] || [ -d "$data/server/tls" ] || [ -d "$data/server/db" ] || continue
    tell unit "$unit"
    tell data-dir "$data"
    tell program "$(printf '%s\n' "$started" | must sed -n "s|.*{ path=\(/[^ ]*/$program\) .*|\1|p" | must tail -n 1)"
    tell joins "$(setting server -s URL | must sed 's/..*/yes/')"
    if [ -d "$data/server/db/etcd/member" ]; then
      tell store etcd
    elif [ -n "$(setting datastore-endpoint --datastore-endpoint DATASTORE_ENDPOINT)" ]; then
      tell store external
    elif [ -e "$data/server/db/state.db" ]; then
      tell store sqlite
    fi
    kept=$(setting etcd-snapshot-dir --etcd-snapshot-dir ETCD_SNAPSHOT_DIR)
    kept=${kept:-$data/server/db/snapshots}
    tell snapshots "$kept"
    tell newest "$({ ls -t -- "$kept" 2> /dev/null || [ $? -le 2 ] || no_answer ls; } | must head -n 1)"
  done
)
