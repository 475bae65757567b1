# Creates a store's directory, which only its owner may enter, unless it exists.
#
# Argument: directory. Its parent must exist.

dir=$1
[ -d "$dir" ] || { mkdir -m 700 -- "$dir" && sync -d -- "${dir%/*}/"; }
