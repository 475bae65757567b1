# Prints the files in the kubelet's manifest directory.
#
# Prints every name without a leading dot, as the kubelet selects them: kind, then name and content in base64.
# A simple name stays as it is, after a colon.
# A manifest that a fence hides is printed under its own name, after a line of the kind `fenced`.
# A line of the kind `runs` has a program, and the name of its manifest if that is not kubeadm's.
# shellcheck disable=SC2209  # the words file, link and directory, not the commands
: from find_manifest.sh "${manifest_name-}" find_manifest
: from must.sh must

manifests=$1
# A failing disk may refuse a single file. The kubelet cannot read that one either.
is_readable() { head -c 1048576 -- "$@" < /dev/null > /dev/null 2>&1 || [ $? != 1 ]; }
cd -- "$manifests" || exit 3
for program in etcd kube-apiserver kube-controller-manager kube-scheduler; do
  find_manifest . "$program.yaml" ""
  [ "$manifest_name" = "$program.yaml" ] || printf 'runs :%s %s\n' "$program" "$(printf %s "$manifest_name" | must base64 -w 0)"
done
set --
for f in * .*.fenced; do [ ! -f "$f" ] || set -- "$@" "$f"; done
all_read=
if is_readable "$@"; then all_read=yes; fi
for f in * .*.fenced; do
  [ -e "$f" ] || [ -L "$f" ] || continue
  name=$f
  case $f in
    .*)
      name=${f#.} name=${name%.fenced}
      [ ! -e "$name" ] || continue
      printf 'fenced %s\n' "$(printf '%s' "$name" | must base64 -w 0)" ;;
  esac
  if [ -d "$f" ]; then kind=directory
  elif [ -f "$f" ] && { [ -n "$all_read" ] || is_readable "$f"; }; then kind=file
  else kind=other
  fi
  if [ "$kind" = file ] && [ -L "$f" ]; then kind=link; fi
  case $name in *[!A-Za-z0-9._-]*) name=$(printf '%s' "$name" | must base64 -w 0) ;; *) name=:$name ;; esac
  printf '%s %s ' "$kind" "$name"
  if [ "$kind" = file ] || [ "$kind" = link ]; then must head -c 1048576 -- "$f" | must base64 -w 0; fi
  printf '\n'
done
