"""Take over a run on this machine, from the copies on its hosts."""
