"""What all checks share: how they ask the hosts, and what a missing answer means."""
