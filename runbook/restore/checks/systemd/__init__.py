"""Checks for services that are units of systemd."""
