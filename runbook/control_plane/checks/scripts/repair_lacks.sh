# Prints what a repair needs and this host lacks, and what is in the repair's way.
#
# Arguments: manifest directory, where etcd.yaml was moved or "", WAL directory, the same if it is outside the data
# directory or else "", the manifests in one word, then certificates. Prints a line for each thing that may be in a
# repair's way: `program NAME`, `manifest FILE`, `retired FILE`, `log`, `hidden PATH`, `certificate PATH`; and `parked PATH`
# for another file that mentions a Pod beside the moved etcd.yaml.
: from renewable.sh lasts
: from repair_sources.sh source_of

from=$1 elsewhere=$2 wal=$3 apart=$4 pods=$5
shift 5
for name in ${pods:+crictl} systemctl ss; do
  command -v "$name" > /dev/null || echo "program $name"
done
for f in $pods; do
  case $(source_of "$from" "$f" "$elsewhere") in
    "") echo "manifest $f" ;;
    "$from"/.*.removed) echo "retired $f" ;;
  esac
done
if [ -n "$elsewhere" ]; then
  for file in "${elsewhere%/*}"/*.y*ml; do
    case " $pods ${elsewhere##*/} " in *" ${file##*/} "*) continue ;; esac
    if [ -f "$file" ] && [ ! -e "$from/${file##*/}" ] && grep -qw Pod -- "$file"; then echo "parked $file"; fi
  done
fi
ls "$wal"/*.wal > /dev/null 2>&1 || echo log
if [ -n "$apart" ]; then
  for child in "$apart"/.[!.]*; do
    [ ! -e "$child" ] || echo "hidden $child"
  done
fi
for file in "$@"; do
  if [ ! -f "$file" ] || { command -v openssl > /dev/null && ! lasts "$file" 0; }; then echo "certificate $file"; fi
done
