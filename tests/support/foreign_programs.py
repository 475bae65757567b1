"""A program that was built for another architecture."""

ELF = bytes.fromhex("7f454c46 02010100 00000000 00000000 0200")
AMD64, ARM64, MACOS, SCRIPT = ELF + b"\x3e\0", ELF + b"\xb7\0", bytes.fromhex("cffaedfe 0c000001"), b"#!/bin/sh\n"
