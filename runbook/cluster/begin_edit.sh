# Arguments: a file, and a place in the run's directory. Copies its text there; no text if the file is missing.

set -eu
rm -f -- "$2"
if [ -e "$1" ]; then cat -- "$1" > "$2"; else touch -- "$2"; fi
