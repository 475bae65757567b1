"""Read the members' disks and their shipped log, choose among them, and build a snapshot from them."""
