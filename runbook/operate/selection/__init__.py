"""Choose the run that a command means, from the journals on this machine."""
