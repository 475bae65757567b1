# Prints the host's time, which the follower compares with its own before it prunes.

date +%s
