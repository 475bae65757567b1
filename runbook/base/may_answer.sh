# Defines `may_answer PORT`, which fails if a client of that port on this host would wait in vain.
#
# That is so if nothing listens there, or if the server has not accepted a connection that is ten seconds old. A new one
# would queue up behind it. Such a connection has no inode, and stays in the kernel's queue even after its client has
# given up. A server that wakes empties the queue at once. If `ss` fails, the client has to try.

may_answer() {
  listeners=$(ss -Hltn sport = ":$1") || listeners=unknown
  ignored=
  case $listeners in
    *'LISTEN '[1-9]*)
      ignored=$(ss -Htnei state established state close-wait sport = ":$1" | grep -A 1 ' ino:0 ' |
        grep -E ' lastsnd:[0-9]{5}') || ignored= ;;
  esac
  [ -n "$listeners" ] && [ -z "$ignored" ]
}
