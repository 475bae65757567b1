# Lists the names and revisions of Kubernetes' keys in this host's etcd member, without their values.
#
# Arguments: this host's client URL, the URLs of the hosts before it, seconds, the revision (0: the current one),
# the kinds to leave out, separated by spaces, then etcdctl with its flags. A host lists nothing if an earlier one has
# the same leader and the same namespace kube-system, and is not behind.
# Etcd also reads the values of all requested keys, so each request is for about 64 MiB of values,
# and for at most ten thousand keys. Prints each key's place below /registry, its two revisions, and the rest of it.
# If /registry has no key, prints the cluster's own prefix, and lists that instead.
# For the current revision, also prints the first keys on either side of the prefix, in quotes.
: from find_prefix.sh find_prefix

set -u
own=$1 before=$2 seconds=$3 rev=$4 skipped=$5
shift 5
etcdctl=$1
command -v -- "$etcdctl" > /dev/null || { echo "none $etcdctl is not installed on the host"; exit 0; }
if open=$(ss -Hltn sport = ":${own##*:}" 2> /dev/null) && [ -z "$open" ]; then echo closed; exit 0; fi
figure() {
  answer=$1
  field=$2
  case $answer in *"\"$field\" : "*) rest=${answer#*"\"$field\" : "} && echo "${rest%%[[:space:]]*}" ;; esac
}
namespace() { "$@" get /registry/namespaces/kube-system --consistency=s --print-value-only --hex 2> /dev/null; }
ours=$("$@" --endpoints="$own" endpoint status -w fields 2> /dev/null)
size=$(figure "$ours" DBSize) leader=$(figure "$ours" Leader) reached=$(figure "$ours" Revision)
for url in $before; do
  theirs=$("$@" --endpoints="$url" --dial-timeout=1s --command-timeout=1500ms endpoint status -w fields 2> /dev/null) ||
    continue
  if [ -n "$reached" ]; then
    if [ "$leader" = 0 ] || [ "$(figure "$theirs" Leader)" != "$leader" ]; then continue; fi
    [ "$(figure "$theirs" Revision)" -ge "$reached" ] || continue
    [ "$(namespace "$@" --endpoints="$url")" = "$(namespace "$@" --endpoints="$own")" ] || continue
  fi
  echo "elsewhere $url"; exit 0
done
end=$(( $(cut -d. -f1 /proc/uptime) + seconds )) root=/registry from=/registry/ limit=20 known= asked=$rev
outside() {
  "$@" --endpoints="$own" --rev="$rev" --limit=20 --keys-only --consistency=s -w fields 2> /dev/null | awk '
    $1 == "\"Revision\"" { answered = 1 }
    $1 == "\"Key\"" { print "outside", substr($0, 9) }
    END { if (!answered) print "outside unknown" }'
}
list() {
  while :; do
    page=$("$@" --endpoints="$own" get "$from" "${root}0" --rev="$rev" --limit="$limit" --keys-only --consistency=s \
      -w fields 2>&1 | root=$root from=$from skipped=" $skipped " awk '
        $1 == "\"Revision\"" && !rev { rev = $3 }
        $1 == "\"MemberID\"" { member = $3 }
        $1 == "\"Key\"" { key = substr($0, 10, length($0) - 10) }
        $1 == "\"CreateRevision\"" { create = $3 }
        $1 == "\"ModRevision\"" && key != ENVIRON["from"] {
          usual = "/registry" substr(key, length(ENVIRON["root"]) + 1)
          n = split(usual, p, "/")
          place = p[3]
          if (n < 4) next
          if (place != "" && index(ENVIRON["skipped"], " " place " ")) next
          if (place == "services" || index(place, ".")) { if (n < 5) next; place = place "/" p[4] }
          print place, create, $3, substr(usual, length(place) + 12)
        }
        $1 == "\"More\"" { more = $3 }
        $1 == "\"Count\"" { count = $3 }
        { said = $0 }
        END { if (rev) print "page", rev, member, (more == "true" ? "more" : "end"), (count ? count : 0), key
              else print "failed", said }')
    last=$(printf '%s\n' "$page" | tail -n 1)
    case "$from $last" in '/registry/ page '*' end 0 ')
      if root=$(find_prefix "$@" --endpoints="$own" 2> /dev/null) && [ "$root" != /registry ]; then
        printf 'prefix %s\n' "$root"
        from=$root/
        continue
      fi ;;
    esac
    [ -n "$known" ] || [ "$leader" != 0 ] || echo leaderless
    case "$asked $last" in '0 page '*' more '*) ;; '0 page '*)
      outside "$@" get "$(printf '\001')" "$root/"
      outside "$@" get "${root}0" --from-key ;;
    esac
    printf '%s\n' "$page"
    case $last in page\ *\ more\ *) ;; *) return ;; esac
    [ "$rev" != 0 ] || { rev=${last#page }; rev=${rev%% *}; }
    from=${last#* more }
    count=${from%% *} from=${from#* }
    case $from in *\\*) echo "failed a key contains a backslash: $from"; return ;; esac
    if [ -z "$known" ]; then
      known=1 limit=$(( count * 64 / (${size:-1073741824} / 1048576 + 1) ))
      [ "$limit" -gt 20 ] || limit=20
      [ "$limit" -lt 10000 ] || limit=10000
    fi
    [ "$(cut -d. -f1 /proc/uptime)" -lt "$end" ] || { echo late; return; }
  done
}
if command -v gzip > /dev/null; then echo packed; list "$@" | gzip -1 | base64 -w 0; else echo plain; list "$@"; fi
