# Defines how ``read.sh``, which follows, shows a file.

shown() { cat; }
