# Arguments: a command that prints how a unit's process ended, a line ``----``, and its log. Read-only. Shortens that log.

"$@" | { IFS= read -r status && IFS= read -r cut && printf '%s\n' "$status" "$cut" && telling; }
