# Arguments: those of ``start.sh``, which follows, for one unit. Ends unless this run has to let that unit start again.

if [ ! -e "$1/.$4.held" ] || [ -e "$1/.$4.retired" ]; then exit 0; fi
