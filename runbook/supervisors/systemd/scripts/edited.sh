# Defines `edited MEMBERS`, which copies one of a unit's files with force-new-cluster turned off. If MEMBERS is not
# empty, an etcd without data then joins these members. Only values change, wherever the installer has put the setting:
# as a flag or as a variable. Read-only.

edited() {
  to='\( *= *\| \+\)["'\'']\?' value='[^ "'\''\\]\+'
  joins="s#\(\(-initial-cluster\|\<ETCD_INITIAL_CLUSTER\)$to\)$value#\1$1#g"
  state="s#\(\(-initial-cluster-state\|\<ETCD_INITIAL_CLUSTER_STATE\)$to\)$value#\1existing#g"
  sed -e '/^[[:space:]]*[#;]/b' -e "${1:+$joins;$state}" \
    -e 's/\(-force-new-cluster\)\(="[^" ]*"\|=[A-Za-z01]*\)\?/\1=false/g' \
    -e "s/\(\(\<ETCD_FORCE_NEW_CLUSTER\)$to\)\([Tt1]\|[Tt]rue\|TRUE\)\>/\1false/g"
}
