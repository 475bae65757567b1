# Defines `telling`, which copies the end of a log without routine entries and without the frames of Go's stack traces.
#
# `joined` makes one line of a value that klog has spread over several, between `=<` and `>`.
# shellcheck disable=SC2016 # awk expands its own $
: from must.sh must

joined() {
  must awk 'open && /^[ \t]/ { open = $1 != ">"; sub(/^[ \t]+/, ""); printf " %s", $0; next }
    { printf "\n%s", $0; open = /=<$/ } END { print "" }'
}
telling() {
  joined |
    grep -a -v -E '"level":"(info|debug)"| level=(info|debug) |^I[0-9]{4} |^[[:space:]]|^$|^goroutine |^created by |^[^ {]*\(.*\)$' |
    tail -n 100 | cut -c 1-4000 | tail -c 65536
}
