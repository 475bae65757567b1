# Arguments: manifest directory, the run's directory for what it fences, the list of the holders of a virtual IP,
# files. Copies these manifests to ``.FILE.fenced``, which the kubelet ignores; ``stop.sh`` then removes them. A holder's
# manifest is removed at once.

set -eu
from=$1 ours=$2 holders=$3
shift 3
hide() {
  cp -aL -- "$from/$1" "$ours/$1"
  sync -d -- "$ours/$1" "$ours" "${ours%/*}"
  rm -f -- "$from/.$1.part"
  cp -aT -- "$from/$1" "$from/.$1.part"
  commit_file "$from/.$1.part" "$from/.$1.fenced"
}
mkdir -p -m 700 -- "$ours"
for path in "$from"/*; do
  [ -f "$path" ] || continue
  f=${path##*/}
  case " $* " in
    *" $f "*) hide "$f" ;;
    *)
      if grep -qsxF -e "$f" -- "$holders"; then
        hide "$f"
        rm -f -- "$path"
      fi ;;
  esac
done
sync -d -- "$from"
