# Prints the properties, the files and the process of each of the given units.
#
# Arguments: units; or `+` and a program, for all units that may start it. Read-only. Prints lines of `unit-KIND`, a
# name and a content, both in base64. Of a process's variables, it prints only etcd's.
# shellcheck disable=SC2094 # `say` writes no file
: from callers shown
: from fact.sh fact
: from must.sh must
: from units.sh "${facts-}" "${unit-}" "${units-}" config_files look_at process program unit_files variable_files

say() {
  line_kind=$1
  line_name=$2
  printf 'unit-%s %s %s\n' "$line_kind" "$(printf '%s' "$line_name" | must base64 -w 0)" \
    "$(must head -c 1048576 | must base64 -w 0)"
}
files() {
  kind_if_read=$1
  kind_if_unread=$2
  while IFS= read -r file; do
    if [ -f "$file" ] && [ -r "$file" ]; then
      shown "$kind_if_read" < "$file" | say "$kind_if_read" "$file"
    else
      say "$kind_if_unread" "$file" < /dev/null
    fi
  done
}
starting() {
  started_program=$1
  for directory in "$units" /run/systemd/system /usr/local/lib/systemd/system /lib/systemd/system \
    /usr/lib/systemd/system; do
    grep -lsE "^ *ExecStart *=.*$started_program|^[^#;]*bin/$started_program( |\$)" "$directory"/*.service \
      "$directory"/*.service.d/*.conf "$directory"/*.wants/*@*.service
  done | must sed -e 's|\.d/[^/]*$||' -e 's|.*/||' | must grep -v '@\.service$' | must sort -u | head -n 8
}
read_unit() {
  look_at "$1"
  printf '%s\n' "$facts" | must grep -v '^Environment=' | say begin "$unit"
  unit_files | files file unread
  variable_files | files variables unread
  config_files | files config no-config
  if path=$(program); then
    if [ "$(head -c 2 -- "$path" | tr -d '\0')" = '#!' ]; then
      head -c 16384 -- "$path" | say script "$path"
    else
      case ${path##*/} in etcd | kube-apiserver) env -i timeout "$((5 * ${RUNBOOK_TIME_SCALE:-1}))" "$path" --version < /dev/null || [ $? != 124 ] || echo late ;;
      esac 2> /dev/null | say program "$path"
    fi
  fi
  user=$(fact User) group=$(fact Group)
  {
    [ -z "$user" ] || echo "user $(id -u -- "$user")"
    [ -z "$user" ] || echo "login-group $(id -gn -- "$user")"
    [ -z "$group" ] || echo "group $(getent group -- "$group" | cut -d : -f 3)"
    echo "host $(uname -n)"
    echo "machine $(cat /etc/machine-id)"
  } 2> /dev/null | say machine ''
  pid=$(process)
  if [ "${pid:-0}" != 0 ]; then
    { tr '\0' '\n' < "/proc/$pid/environ"; } 2> /dev/null | must grep '^ETCD_' | say environment ''
    # shellcheck disable=SC3013 # dash, bash and BusyBox have -ef
    [ ! "/proc/$pid/exe" -ef "$path" ] || echo unit-same-program
    # Last: a process that has ended meanwhile has no arguments, and so does not count.
    { tr '\0' '\n' < "/proc/$pid/cmdline"; } 2> /dev/null | say arguments ''
  fi
  say end "$unit" < /dev/null
}
for word in "$@"; do
  case $word in
    +*) for name in $(starting "${word#+}"); do read_unit "$name"; done ;;
    *) read_unit "$word" ;;
  esac
done
