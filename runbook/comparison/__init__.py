"""What a restore changes: the comparison of the data that is replaced with the data that will be served."""
