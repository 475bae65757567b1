# Defines `edited FILE FORM MEMBERS`, which prints etcd's settings without force-new-cluster. If MEMBERS is not empty,
# they also make an etcd without data join these members, so that it never starts a cluster of its own. FORM is
# `manifest`, with one flag on each line, or `config`. Every other line stays as it is. Read-only.

edited() {
  while IFS= read -r line || [ -n "$line" ]; do
    indent=${line%%[! ]*}
    word=${line#"$indent"}
    case $2,$word in
      "manifest,- "*)
        word=${word#- }
        word=${word#[\"\']}
        case $word in -*) word=${word#-} word=${word#-} ;; *) word= ;; esac ;;
      config,*) [ -z "$indent" ] || word= ;;
      *) word= ;;
    esac
    case ${word%%[=:\"\' ]*} in
      force-new-cluster) case $word in *[=:\ \"\']false*) ;; *) continue ;; esac ;;
      initial-cluster | initial-cluster-state) [ -z "$3" ] || continue ;;
      data-dir)
        if [ -n "$3" ] && [ "$2" = manifest ]; then
          printf '%s\n' "$indent- --initial-cluster=$3" "$indent- --initial-cluster-state=existing"
        elif [ -n "$3" ]; then
          printf '%s\n' "initial-cluster: $3" "initial-cluster-state: existing"
        fi ;;
    esac
    printf '%s\n' "$line"
  done < "$1"
}
