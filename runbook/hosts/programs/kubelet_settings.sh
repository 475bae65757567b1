# Defines functions that read the kubelet's flags and its configuration file.
#
# Read-only. `read_unit` and `read_process` set `flags`, with a flag and its value on each line; the first also sets
# `program`, and `other_units`.
# shellcheck disable=SC2016 # awk expands its own $
: from must.sh must
: for callers "${other_units-}"

# Turns the unit's properties and its files of variables into the command line. A unit that replaces kubeadm's command
# keeps kubeadm's variables, without using them. Another program than the kubelet may use any of them.
expanded() {
  [ "${program##*/}" = kubelet ] || { cat; return; }
  must awk 'function add(text) {
      if (match(text, /^[ \t]*[A-Za-z_][A-Za-z0-9_]* *= */)) {
        name = substr(text, 1, RLENGTH)
        value = substr(text, RLENGTH + 1)
        gsub(/[ \t=]/, "", name)
        values[name] = value
      } else values[name] = values[name] " " text
    }
    /^ExecStart=/ { command = $0; next }
    sub(/^Environment=/, "") { for (i = 1; i <= NF; i++) add($i); next }
    { add($0) }
    END {
      while (match(command, /[$][{]?[A-Za-z0-9_]+[}]?/)) {
        name = substr(command, RSTART, RLENGTH)
        gsub(/[${}]/, "", name)
        printf "%s%s", substr(command, 1, RSTART - 1), values[name]
        command = substr(command, RSTART + RLENGTH)
      }
      print command
    }'
}
empty_line='

'
known='--(config|config-dir|fail-swap-on|hostname-override|cloud-provider|pod-manifest-path)'
# The flags of its next start. Arguments: other units, whose Id and LoadState the same call of systemctl gets.
read_unit() {
  facts=$(timeout "$((10 * ${RUNBOOK_TIME_SCALE:-1}))" systemctl show -p Id -p LoadState \
    -p ExecStart -p Environment -p EnvironmentFiles kubelet.service "$@" 2> /dev/null)
  other_units=
  case $facts in *"$empty_line"*) other_units=${facts#*"$empty_line"} facts=${facts%%"$empty_line"*} ;; esac
  program=
  case $facts in *'ExecStart={ path='*) program=${facts#*'ExecStart={ path='} program=${program%% *} ;; esac
  flags=$({
    printf '%s\n' "$facts"
    printf '%s\n' "$facts" | must sed -n 's/^EnvironmentFiles\{0,1\}=\(.*\) (ignore_errors=.*/\1/p' |
      while IFS= read -r file; do [ ! -f "$file" ] || must grep -v '^ *#' -- "$file"; done
  } | must sed "s/[\"'\\r]//g; s/\\t/ /g" | expanded | must grep -o -E -e "$known"'[= ][^ \\]+' | must sed 's/=/ /')
}
# The flags with which it runs. Fails if it does not.
read_process() {
  comm=$(grep -l -s -x kubelet /proc/[0-9]*/comm) comm=${comm##*[[:space:]]}
  [ -n "$comm" ] || return 1
  flags=$(tr '\0' '\n' < "${comm%/comm}/cmdline" | must sed -n -E -e "/^--(config|pod-manifest-path)\$/{N;s/\n/=/;}" -e "/^$known=/s/=/ /p")
}
kubelet_flag() { case $flags in *"--$1 "*) value=${flags##*"--$1 "} && printf '%s\n' "${value%%[[:cntrl:]]*}" ;; esac; }
kubelet_config() { given=$(kubelet_flag config) usual=/var/lib/kubelet/config.yaml; printf "%s\n" "${given:-$usual}"; }
config_text() { must head -c 262144 -- "$1" | must base64 -w 0; }
