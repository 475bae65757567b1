# Arguments: manifest directory, saved copies, components. Read-only.

from=$1 saved=$2
shift 2
for name in "$@"; do
  [ ! -e "$saved/.$name.yaml.was" ] || [ -e "$from/$name.yaml" ] || [ -e "$from/.$name.yaml.fenced" ] ||
    { echo "$from/$name.yaml is missing"; exit 1; }
done
