"""From facts to problems. Pure."""
