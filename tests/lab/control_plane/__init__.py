"""Hosts as other people set them up: layouts, installers, runtimes and versions."""
