# Puts the other static pods in place that issue_files.sh has hidden, such as kube-vip.
#
# A manifest that the host has under the same name stays.
: from blank_host.sh "${PODS-}" "${manifests-}"

set -eu
for hidden in "$manifests"/.*.yaml.removed; do
  name=${hidden#"$manifests"/.}
  name=${name%.yaml.removed}
  case " $PODS " in *" $name.yaml "*) continue ;; esac
  for ending in yaml yml json; do
    [ ! -e "$manifests/$name.$ending" ] || rm -f -- "$hidden"
  done
  [ ! -e "$hidden" ] || mv -T -- "$hidden" "$manifests/$name.yaml"
done
sync -d -- "$manifests"
