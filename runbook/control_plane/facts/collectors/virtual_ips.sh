# Defines functions that print the virtual IPs of keepalived and kube-vip.
#
# Their settings have passwords, so only addresses are printed.
# shellcheck disable=SC2016 # awk has its own $1
: from must.sh must

# Arguments: a pattern, and a mark for each level of inclusion. A relative pattern starts at the including file.
keepalived_text() (
  pattern=$1
  levels=$2
  [ "${#levels}" -lt 6 ] || exit 0
  case $pattern in *\{*\}*)
    rest=${pattern##*\{} && choices=${rest%%\}*},
    while [ -n "$choices" ]; do
      keepalived_text "${pattern%\{*}${choices%%,*}${rest#*\}}" "$levels"
      choices=${choices#*,}
    done
    exit 0 ;;
  esac
  IFS=
  for file in $pattern; do
    if [ ! -f "$file" ] || [ ! -r "$file" ]; then continue; fi
    while IFS=$blanks read -r word rest || [ -n "$word" ]; do
      case $word in
        include | include[rmwba])
          case $rest in \"*) rest=${rest#?} && rest=${rest%%\"*} ;; *) rest=${rest%%[[:space:]#!]*} ;; esac
          case $rest in /*) ;; *) rest=${file%/*}/$rest ;; esac
          keepalived_text "$rest" "$levels+" ;;
        *) printf '%s %s\n' "$word" "$rest" ;;
      esac
    done < "$file"
  done
)
keepalived_ips() {
  keepalived_config=$1
  blanks=$IFS
  keepalived_text "$keepalived_config" '' | must awk '{ sub(/[#!].*/, "") }
    sub(/.*virtual_ipaddress[a-z_]*/, "") { inside = 1 }
    inside { inside = !sub(/[}].*/, ""); gsub("[{/]", " "); if (NF) print "keepalived", $1 }'
}

# Argument: /proc. The process shows the settings of any pod, also those from a ConfigMap. It may end at any moment.
kube_vip_addresses() {
  proc_directory=$1
  for process in "$proc_directory"/[0-9]*; do
    { read -r program < "$process/comm"; } 2> /dev/null || continue
    [ "$program" = kube-vip ] || continue
    cat "$process/cmdline" "$process/environ" 2> /dev/null | must tr '\0' '\n' | must awk -v root="$process/root/" '
      { word = flag $0; flag = /^--(address|vip|config-file)$/ ? $0 "=" : "" }
      sub(/^(--address|--vip|address|vip_address)=/, "", word) { print "kube-vip", word }
      sub(/^(--config-file|config_file)=/, "", word) && !file { file = word }
      END {
        # Only the top level counts: the peers of BGP have an address too. JSON shows its levels by braces.
        while (file && (getline line < (root file)) > 0) {
          sub(/#.*/, "", line); gsub(/[{}]/, "\n&\n", line); gsub(/, *"/, "\n", line); gsub("[\"\047\r]", "", line)
          count = split(line, parts, "\n")
          for (at = 1; at <= count; at++) {
            part = parts[at]
            if (!first && part ~ /[^ ]/) first = part
            depth += (part == "{") - (part == "}")
            if (first == "{") sub(/^[ \t]*/, "", part)
            if (depth == (first == "{") && sub(/^(address|vip) *: */, "", part)) print "kube-vip", part
          }
        }
      }'
  done
}
