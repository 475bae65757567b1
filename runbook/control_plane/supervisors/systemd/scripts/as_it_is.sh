# Defines `shown`, with which read.sh prints each file as it is.

shown() { cat; }
