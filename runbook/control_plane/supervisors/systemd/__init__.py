"""Services that are units of systemd."""
