# Lists the copies of etcd's data on this host.
#
# Read-only. Arguments: the function to call, etcd's data directory and user ID, the workspaces of runs, the patterns of
# the places for backups and of the places where people work (each list with one in a line), how deep to search, and how
# many files to list. Each line that it prints ends with a path:
#   file|kept|history|old SECONDS BYTES PATH   a file; a run's snapshot; a repair's database; what a restore replaced
#   swap SECONDS 0 PATH                        the marker of a run that has put data in place
#   fork SECONDS BYTES PATH                    a run's record of the writes that it has given up
#   data PATH                                  a directory with snap/db, other than etcd's own
#   place|slow|deep|broken PATH                searched; not to its end; below the depth; a link that leads nowhere
#   more COUNT PATH                            a folder with so many further files
# Lines of copies may have the mark of writers.sh. mounts.sh adds the disks that are not mounted.
# shellcheck disable=SC2016 # awk expands its own $
: from find_places.sh find_places
: from mounts.sh unmounted_around
: from must.sh must
: from name_hidden_directories.sh "${discarded_ending-}" "${old_ending-}"
: from writers.sh mark_exposed

export LC_ALL=C
action=$1
data_dir=$2
etcd_user=$3
workspaces=$4
for_backups=$5
for_work=$6
depth=$7
most=$8
data=${data_dir%/} unprintable='*[[:cntrl:]]*'
line_feed='
'

# Argument: patterns, one in a line. Prints the directories and links that they match, and the `slow` lines.
matching() (
  set -f
  IFS=$line_feed
  # shellcheck disable=SC2086 # one pattern in each line
  find_places $1 | must awk '!seen[$0]++'
)

# Arguments: a place, and those of find. find ends with 1 for a loop of links, or for a file that has just gone.
search() {
  searched=$1
  shift
  case $searched in 'slow '*) printf '%s\n' "$searched"; return ;; esac
  timeout "$((5 * ${RUNBOOK_TIME_SCALE:-1}))" find "$@" 2> /dev/null
  if [ $? -gt 1 ]; then printf '\nslow %s\n' "$searched"; else printf 'place %s\n' "$searched"; fi
}

files() {
  too_deep='' level=0
  while [ $((level += 1)) -le "$depth" ]; do too_deep="$too_deep/*"; done
  printf '%s\n' "$backup_places" | while IFS= read -r top; do
    case $line_feed$workspaces$line_feed$line_feed in *"$line_feed$top$line_feed"*) continue ;; esac
    search "$top" -L "$top" -maxdepth "$depth" \
      \( -name member -o -name '.?*' -o -path "$unprintable" -o -path '*/snap/db' -o -name '*.snap.db' \) -prune \
      -o \( -type l -o -xtype l -type d ! -path "$top/*/*" -empty \) -printf 'broken %p\n' \
      -o -type d -path "$top$too_deep" -printf 'deep %p\n' \
      -o -type f ! -name '*.log' ! -name '*.json' ! -name '*.wal' ! -name '0000*.snap' -printf 'file %T@ %s %p\n'
  done
  matching "$for_work" | while IFS= read -r top; do
    search "$top" -H "$top" -maxdepth 1 -type f ! -path "$unprintable" \
      \( -iname '*etcd*' -o -iname '*snap*' -o -iname '*backup*' \) -printf 'file %T@ %s %p\n'
  done
}

# The jobs take turns, each with its newest file first, so that no job's files can push another's out.
fairly_limited() {
  must sort -k 2,2rn | must awk '
    !/\// || seen[$0]++ { next }
    {
      job = ending = substr($0, index($0, "/"))
      sub(/[^\/]*$/, "", job)
      gsub(/[0-9]+/, "", job)
      if (!sub(/.*\./, "", ending) || ending !~ /^[a-z]+$/) ending = ""
      print ($1 == "place" || $1 == "slow" ? 0 : ++turn[$1, job, ending]), $0
    }' | must sort -n | must awk -v most="$most" '
    { sub(/^[0-9]+ /, "") }
    NR <= most + 0 { print; next }
    { sub(/^[^\/]*/, ""); sub(/\/[^\/]*$/, ""); more[$0]++ }
    END { for (folder in more) if (named++ < 100) print "more", more[folder], folder }'
}

# Copies lines, with the marks of writers.sh. That looks at each path, so it must not get those that hang.
mark_copies() {
  unmarked=$(must cat)
  printf '%s\n' "$unmarked" | must sed -n '/^slow /p'
  printf '%s\n' "$unmarked" | must sed '/^slow /d' | mark_exposed "$data" "$etcd_user"
}

backups() {
  backup_places=$(matching "$data$line_feed$for_backups")
  found=$(files | fairly_limited) && printf '%s\n' "$found" | mark_copies || return
  set --
  while IFS= read -r place; do
    case $line_feed$backup_places$line_feed in *"${line_feed}slow $place$line_feed"*) continue ;; esac
    case $place in '' | 'slow '* | "$data" | *\**) ;; *) set -- "$@" "$place" ;; esac
  done << PLACES
$for_backups
$backup_places
PLACES
  unmounted_around "$@"
}

# With the strategy new-directory, a run keeps its directories beside the data directory. What a repair has set aside
# has its entry's number in the name, and is the data of a failed member.
of_runs() {
  printf '%s\n' "$workspaces" | while IFS= read -r workspace; do
    [ ! -d "$workspace" ] || find "$workspace/" -maxdepth 3 -type f -uid "$(must id -u)" ! -path "$unprintable" \
      \( \( -name before-repair.db -o -name snapshot.db \) -printf 'kept %T@ %s %p\n' \
      -o \( -name swapped -o -name entered \) -printf 'swap %T@ 0 %p\n' \
      -o -path '*/forks/*.json' ! -name '.*' -printf 'fork %T@ %s %p\n' \
      -o -name history.db -printf 'history %T@ %s %p\n' \)
  done
  for path in "$data"/.*"$old_ending" "${data%/*}"/.*"$old_ending"; do
    case $path in *.[0-9]"$old_ending" | *.[0-9][0-9]"$old_ending" | *[[:cntrl:]]*) continue ;; esac
    if [ -d "$path/member" ]; then stat -c 'old %Y 0 %n' -- "$path"; fi
  done
}

# A directory has the mark of writers.sh if its database or a file of its log does.
set_aside() {
  matching "$(
    for parent in "$data" "${data%/*}"; do
      printf '%s\n' "$parent/.*$old_ending/member" "$parent/.*$discarded_ending/member"
    done
    printf '%s\n' "$data*" "${data%/*}/*etcd*" "$for_backups" "$for_work"
  )" | while IFS= read -r top; do
    case $top in /*) [ -d "$top" ] || continue ;; esac
    search "$top" "$top/" -xdev -maxdepth "$depth" \( -name '.?*' -o -path "$unprintable" \) -prune \
      -o -path '*/snap/db' -type f -print
  done | while IFS= read -r line; do
    case $line in
      "$data/member/snap/db") ;;
      /*/snap/db)
        for file in "${line%/snap/db}"/snap/*db "${line%/snap/db}"/wal/*.wal; do
          case $file in *[[:cntrl:]]*) ;; *) [ ! -e "$file" ] || printf 'data %s\n' "$file" ;; esac
        done ;;
      *) printf '%s\n' "$line" ;;
    esac
  done | mark_copies | must awk -F '\t' '
    $NF !~ /^data / { print; next }
    { sub(/\/[^\/]*\/[^\/]*$/, ""); if (!seen[$NF]++) order[++count] = $NF }
    NF > 1 { marked[$NF] = $0 }
    END { for (at = 1; at <= count; at++) print ((order[at] in marked) ? marked[order[at]] : order[at]) }' &&
    of_runs | mark_exposed "$data" "$etcd_user"
}

"$action"
