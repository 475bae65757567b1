"""Runs that are halted, continued and taken over on real hosts."""
