"""The commands as a person types them: on terminals, on a host, and from the manual."""
